// End-to-end tests of the console: a real browser against a real lab. Screenshots are saved in .artifacts/console.

import test, { type ExecutionContext } from 'ava';
import type { Browser, Page, Request } from 'playwright-core';
import { artifactPath, holds, openBrowser } from '../../support/browser.ts';
import {
  type Running,
  Scope,
  startBramble,
  temporaryFolder,
  WAIT_TIMEOUT_MS,
} from '../../support/processes.ts';

const forAll = new Scope();
const folder = temporaryFolder(forAll);
let lab: Running;
let browser: Browser;
let address: string;
let agents: readonly { readonly url: string; readonly pid: number }[];

test.before(async () => {
  lab = startBramble(forAll, ['lab', '--json', '--dir', 'lab'], { folder });
  browser = await openBrowser(forAll);
  ({ console: address, agents } = JSON.parse(await lab.line(/^\{"servers"/)));
});

test.after.always(async () => {
  lab?.kill('SIGINT');
  await lab?.ended;
  await forAll.close();
});

interface Look {
  readonly url?: string;
  readonly width?: number;
  readonly colorScheme?: 'light' | 'dark';
}

/** Opens the console in a new context. Teardown fails if the page threw or violated its Content Security Policy. */
async function openConsole(t: ExecutionContext, look: Look = {}): Promise<Page> {
  const { url = address, width = 1280, colorScheme = 'light' } = look;
  // Without a GPU, the traffic animation competes with the lab for the processor.
  const context = await browser.newContext({
    viewport: { width, height: 900 },
    colorScheme,
    reducedMotion: 'reduce',
  });
  const page = await context.newPage();
  page.setDefaultTimeout(WAIT_TIMEOUT_MS);
  const errors: string[] = [];
  page.on('pageerror', (error) => errors.push(error.message));
  page.on('console', (message) => {
    if (/Content Security Policy/.test(message.text())) errors.push(message.text());
  });
  t.teardown(async () => {
    await context.close();
    if (errors.length > 0) throw new Error(`the page has errors: ${errors.join('; ')}`);
  });
  await page.goto(url);
  return page;
}

/** Waits until the page shows a leader that `accept` accepts. */
async function leader(page: Page, accept: (id: string) => boolean = () => true): Promise<string> {
  const headline = page.locator('.headline');
  const deadline = performance.now() + WAIT_TIMEOUT_MS;
  for (;;) {
    const id = /^(n\d) is leader$/.exec((await headline.textContent()) ?? '')?.[1];
    if (id !== undefined && accept(id)) return id;
    if (performance.now() > deadline) throw new Error(`the headline stays ${await headline.textContent()}`);
    await page.waitForTimeout(50);
  }
}

/** The link between two servers, in either order. */
const link = (page: Page, one: string, other: string) =>
  page.getByRole('button', { name: new RegExp(`^Link between (${one} and ${other}|${other} and ${one}):`) });

const PROGRESS_MESSAGE = 'Waiting for the agent.';

/**
 * Presses a fault's button until the fault is injected. On a busy machine the agent's request to its server may time
 * out.
 */
async function injectFault(page: Page, button: string): Promise<void> {
  const answer = page.locator('#answer');
  const deadline = performance.now() + WAIT_TIMEOUT_MS;
  await page.getByRole('button', { name: button }).waitFor();
  for (;;) {
    await page.locator('#composer button').press('Enter');
    await answer.filter({ hasText: /\S/, hasNotText: PROGRESS_MESSAGE }).waitFor();
    const text = await answer.textContent();
    if (/, for \d+ (s|min)\.$/.test(text ?? '')) return;
    if (!/not (answer|respond)|unresponsive/.test(text ?? '') || performance.now() > deadline) {
      throw new Error(`${button}: ${text}`);
    }
  }
}

/** Goes step by step through the newest election. */
async function replayElection(page: Page): Promise<void> {
  // On a busy machine an agent may time out, and its server's trace is then missing.
  for (const deadline = performance.now() + WAIT_TIMEOUT_MS; ; await page.keyboard.press('Escape')) {
    await page.getByRole('button', { name: 'Freeze and replay' }).click();
    const notice = page.locator('#replay-notice');
    await notice.filter({ hasNotText: 'Fetching' }).waitFor({ state: 'attached' });
    const words = await notice.textContent();
    if (words === '') break;
    if (performance.now() > deadline) throw new Error(`the replay says: ${words}`);
  }
  const newest = (await page.locator('#part option').first().textContent()) ?? '';
  const [, winner, term] = /^(n\d) wins term (\d+)/.exec(newest) ?? [];
  const won = page.getByRole('img', { name: `${winner}: leader, term ${term}, voted for ${winner}` });
  let hasSeenVote = false;
  for (let steps = 0; (await won.count()) === 0; steps++) {
    if (steps === 500) throw new Error(`the replay does not show that ${newest}`);
    await page.keyboard.press('ArrowRight');
    hasSeenVote ||= (await page.locator('#picture .flights .vote.reply').count()) > 0;
  }
  if (!hasSeenVote) throw new Error('no vote was seen in flight');
  const voters = page.getByRole('img', { name: new RegExp(`term ${term}, vote[sd] for ${winner}`) });
  await voters.nth(1).waitFor();
  await page.getByRole('button', { name: 'Back to live' }).click();
}

test.serial(
  'console: cutting the leader’s links moves the leader, the election can be replayed, and healing ends it',
  async (t) => {
    const page = await openConsole(t);
    const first = await leader(page);
    const activeFaults = page.getByRole('list', { name: 'Active faults' });
    const others = ['n1', 'n2', 'n3'].filter((id) => id !== first);
    for (const [at, other] of others.entries()) {
      await link(page, first, other).click();
      await page.getByText('5 min', { exact: true }).click();
      await injectFault(page, `Cut ${[first, other].sort().join(' ↔ ')} for 5 min`);
      await activeFaults.getByRole('listitem').nth(at).waitFor();
      await link(page, first, other).and(page.locator('[aria-label*=": cut · "]')).waitFor();
    }
    const second = await leader(page, (id) => id !== first);
    t.not(second, first);
    await page.getByRole('list', { name: 'Leader' }).getByText(second).last().waitFor();
    await page.screenshot({ path: artifactPath('leader-cut-off.png') });
    await replayElection(page);
    for (const other of others) {
      await activeFaults.getByRole('button', { name: new RegExp(`^Heal: .*${other}`) }).press('Enter');
    }
    await page.getByText('No active faults.').waitFor();
    await page.getByText(/^all 3 servers are up/).waitFor();
  },
);

test.serial(
  'console: a two-sided partition is listed and healed as one fault, however many agents inject it',
  async (t) => {
    const page = await openConsole(t);
    const first = await leader(page);
    const others = ['n1', 'n2', 'n3'].filter((id) => id !== first);
    await page.getByRole('button', { name: 'Split in two' }).click();
    await page.getByText('5 min', { exact: true }).click();
    await injectFault(page, `Split ${first} from ${others.join(', ')} for 5 min`);
    await leader(page, (id) => id !== first);
    const activeFaults = page.getByRole('list', { name: 'Active faults' });
    t.is(await activeFaults.getByRole('listitem').count(), 1);
    await activeFaults
      .getByRole('button', { name: `Heal: ${first} cut off from ${others.join(', ')}` })
      .click();
    await page.getByText(/^all 3 servers are up/).waitFor();
  },
);

test.serial('console: the page explains that a token is wrong, and accepts the right one', async (t) => {
  const { origin, hash } = new URL(address);
  const page = await openConsole(t, { url: `${origin}/#token=wrong`, width: 390, colorScheme: 'dark' });
  const current = await leader(page);
  t.is(new URL(page.url()).hash, '', 'the token does not stay in the address');
  const other = current === 'n1' ? 'n2' : 'n1';
  await link(page, current, other).click();
  await page.getByText('Delay', { exact: true }).click();
  await page.getByText('10 s', { exact: true }).click();
  await page.getByRole('button', { name: /^Delay/ }).click();
  await page.getByText('The agent rejected this token.').waitFor();
  await page.getByLabel('Token').fill(new URLSearchParams(hash.slice(1)).get('token')!);
  await injectFault(page, 'Retry with this token');
  const fault = page.getByRole('list', { name: 'Active faults' }).getByRole('listitem');
  await fault.waitFor();
  await page.screenshot({ path: artifactPath('phone-dark.png'), fullPage: true });
  t.is(await page.evaluate('document.documentElement.scrollWidth'), 390, 'nothing to scroll sideways');
  // The test does not heal the fault: it ends by itself.
  await fault.waitFor({ state: 'detached' });
});

test.serial('console: shows a progress message while the agent is slow to respond', async (t) => {
  const page = await openConsole(t);
  await leader(page);
  const answer = page.locator('#answer');
  await page.route('**/api/faults', async (route) => {
    await answer.filter({ hasText: PROGRESS_MESSAGE }).waitFor();
    await route.continue();
  });
  await link(page, 'n1', 'n2').click();
  await page.getByText('Duplicate', { exact: true }).click();
  await page.getByText('10 s', { exact: true }).click();
  await injectFault(page, 'Duplicate 20 % on n1 ↔ n2 for 10 s');
  await page.getByRole('button', { name: 'Heal: n1 ↔ n2 duplicates 20 %' }).click();
  await answer.filter({ hasText: 'Healed: n1 ↔ n2 duplicates 20 %.' }).waitFor();
  t.pass();
});

test.serial('console: healing a fault that another user has just healed still reports success', async (t) => {
  const page = await openConsole(t);
  await leader(page);
  await page.route('**/api/faults/*', async (route) => {
    const authorization = `Bearer ${address.split('#token=')[1]}`;
    await fetch(route.request().url(), { method: 'DELETE', headers: { authorization } });
    await route.continue();
  });
  await link(page, 'n1', 'n2').click();
  await page.getByText('Duplicate', { exact: true }).click();
  await page.getByText('1 min', { exact: true }).click();
  await injectFault(page, 'Duplicate 20 % on n1 ↔ n2 for 1 min');
  await page.getByRole('button', { name: 'Heal: n1 ↔ n2 duplicates 20 %' }).click();
  const answer = page.locator('#answer');
  await answer.filter({ hasText: /\S/, hasNotText: /, for |Waiting for/ }).waitFor();
  t.regex((await answer.textContent())!, /^Healed: /);
});

test.serial('console: the selected option stays visible in forced-colours mode', async (t) => {
  const page = await openConsole(t);
  await leader(page);
  await page.emulateMedia({ forcedColors: 'active' });
  const background = (of: string) =>
    page.evaluate(`getComputedStyle(document.querySelector('${of}')).backgroundColor`);
  t.not(await background('#composer input:checked + span'), await background('body'));
});

test.serial('console: the keyboard alone is enough to pause the leader', async (t) => {
  const page = await openConsole(t);
  const first = await leader(page);
  let focused: string | null = null;
  for (let steps = 0; !focused?.startsWith(`Server ${first}:`); steps += 1) {
    if (steps === 30) throw new Error('Tab does not reach the server');
    await page.keyboard.press('Tab');
    focused = await page.locator(':focus').getAttribute('aria-label');
  }
  await page.keyboard.press('Enter');
  await page.getByRole('radio', { name: '1 min' }).press('Space');
  await injectFault(page, `Pause ${first} for 1 min`);
  t.is(await page.locator(':focus').textContent(), `Pause ${first} for 1 min`, 'the focus is where it was');
  t.not(await leader(page, (id) => id !== first), first);
  await page.getByRole('button', { name: `Heal: ${first} paused` }).press('Enter');
  await page.getByText(/^all 3 servers are up/).waitFor();
});

test.serial('console: reports an unreachable agent, links to the others, and reconnects', async (t) => {
  const page = await openConsole(t);
  await leader(page);
  const { pid } = agents[0]!;
  t.teardown(() => void process.kill(pid, 'SIGCONT'));
  process.kill(pid, 'SIGSTOP');
  await page.getByText('Cannot reach the agent of n1').waitFor();
  t.is(
    await page.getByRole('link', { name: 'n2' }).getAttribute('href'),
    `${agents[1]!.url}/${new URL(address).hash}`,
  );
  process.kill(pid, 'SIGCONT');
  await leader(page);
});

test.serial(
  'console: a page in the background closes its connection after a minute, and reconnects when it is shown',
  async (t) => {
    const page = await openConsole(t);
    await leader(page);
    await page.clock.install();
    const show = (hidden: boolean) =>
      page.evaluate(
        `Object.defineProperty(document, 'hidden', { configurable: true, value: ${hidden} });
       document.dispatchEvent(new Event('visibilitychange'));`,
      );
    const isStream = (request: Request) => request.url().includes('/api/events');
    const left = page.waitForEvent('requestfailed', isStream);
    await show(true);
    await page.clock.runFor(61_000);
    await left;
    t.is(await page.title(), 'bramble');
    const again = page.waitForEvent('request', isStream);
    await show(false);
    await again;
    await holds(page, "document.title.includes('is leader')");
  },
);

test.serial('console: shows a scenario while it runs, and its verdict', async (t) => {
  const page = await openConsole(t);
  const first = await leader(page);
  const chaos = startBramble(t, ['chaos', 'one-way-partition', '--dir', 'lab', '--duration', '1s'], {
    folder,
  });
  const scenario = page.locator('#scenario');
  await scenario.filter({ hasText: 'one-way-partition' }).waitFor();
  // Its second fault may bring the first leader back before this test looks at the headline.
  await page.locator(`.leaders li:not([title="${first}"])`).first().waitFor({ state: 'attached' });
  const { code, stdout, stderr } = await chaos.ended;
  t.is(code, 0, `${stdout}${stderr}`);
  await scenario.and(page.locator('.passed')).waitFor();
  await page.screenshot({ path: artifactPath('verdict.png') });
  // The old verdict must not seem to cover the next fault. On a busy machine the lab's own check may outlast that fault.
  await injectFault(page, 'Cut n1 ↔ n2 for 20 s');
  await scenario.filter({ hasText: /will be checked|checking the history/ }).waitFor();
});
