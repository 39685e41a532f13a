// An operator's tasks on the Services, Keys, Logs, Locks and Nodes pages, in a real browser against a real lab.

import { readFileSync } from 'node:fs';
import type { ExecutionContext, TestFn } from 'ava';
import type { Page } from 'playwright-core';
import type { NodesView } from '../../../agent/console-api.ts';
import { eventually } from '../../support/processes.ts';
import {
  button,
  type DataLab,
  type Device,
  HOME_TOKEN,
  link,
  openPage,
  row,
  shareDataLab,
  usabilityProblems,
  visit,
} from './data-lab.ts';
import { MARKUP } from './fixtures.ts';

interface Task extends DataLab {
  readonly t: ExecutionContext;
  /** Makes names unique to this run of the task. */
  readonly id: string;
  open(url?: string): Promise<Page>;
}

const confirm = (page: Page, name: string) => page.getByRole('dialog').getByRole('button', { name }).click();
const setHidden = (page: Page, isHidden: boolean) =>
  page.evaluate(
    `Object.defineProperty(document, 'hidden', { value: ${isHidden}, configurable: true });
    document.dispatchEvent(new Event('visibilitychange'))`,
  );

async function assertUsable({ t }: Task, page: Page): Promise<void> {
  t.deepEqual(await usabilityProblems(page), []);
  t.is(await page.locator('img').count(), 0, 'markup stays text');
}

async function saveKeepingLifetime({ t, client }: Task, page: Page, key: string): Promise<void> {
  const read = async () => (await client.kv.page(key, '', 1)).entries[0];
  const owner = (await read())?.owner;
  const value = 'edited';
  await button(page, 'Edit').click();
  await page.getByLabel('Value', { exact: true }).fill(value);
  await button(page, 'Save').click();
  await page.locator('pre').filter({ hasText: value }).waitFor();
  t.like(await read(), { value, owner });
  t.not(await client.kv.ttl(key), null);
}

async function keys(task: Task): Promise<void> {
  const { t, id, client, open } = task;
  const key = `${id}/${MARKUP}`;
  const lock = await client.lock(`${id}-owner`, { ttlMs: 60_000 });
  await client.kv.put(`${id}/ephemeral`, 'here', { lock, bound: true, ttlMs: 3_600_000 });
  await client.kv.put(key, `${MARKUP}\r\n${'long '.repeat(100)}end`);
  const page = await open();
  await openPage(page, 'Keys');
  await link(page, `${id}/`).press('Enter');
  await client.kv.put(`${id}/ two  spaces`, 'x', { ttlMs: 3_600_000 });
  await row(page, 'Keys', /two +spacesx(59.min|1.h)/).waitFor();
  t.deepEqual(await row(page, 'Keys', 'two spaces').locator('.spaces').allTextContents(), [' ', '  ']);
  await link(page, 'ephemeral').click();
  await page.getByText(`lock ${id}-owner, token ${lock.token}`).waitFor();
  await saveKeepingLifetime(task, page, `${id}/ephemeral`);
  await page.getByText('watching').waitFor();
  // A hidden tab disconnects, and then catches up.
  await setHidden(page, true);
  await page.getByText('connecting', { exact: true }).waitFor();
  await lock.release();
  await setHidden(page, false);
  await page.getByText('This key does not exist.').waitFor();
  await page.locator('.changes li').filter({ hasText: 'ephemeraldeleted' }).waitFor();

  await link(page, MARKUP).click();
  await page
    .locator('pre')
    .filter({ hasText: /^<img.*long end$/s })
    .waitFor();
  await assertUsable(task, page);
  await button(page, 'Edit').click();
  await page.getByLabel('Value', { exact: true }).fill('fl\nmine');
  await client.kv.put(key, 'theirs');
  await button(page, 'Save').click();
  await page.getByRole('alert').filter({ hasText: 'another client has changed' }).waitFor();
  t.is((await client.kv.get(key))?.value, 'theirs');
  await button(page, 'Overwrite').click();
  await button(page, 'Edit').waitFor();
  t.is((await client.kv.get(key))?.value, 'fl\r\nmine', 'the line endings are kept');

  await button(page, 'New key').click();
  await page.getByLabel('Key', { exact: true }).fill(key);
  await page.getByLabel('Value', { exact: true }).fill('a needle');
  await button(page, 'Create').click();
  await page.getByText('already exists').waitFor();
  await page.getByLabel('Key', { exact: true }).fill(`${id}/a/../b?c#d%`);
  await button(page, 'Create').click();
  await page.getByLabel('Search keys and values').fill('NEEDLE');
  await row(page, 'Keys', 'a/../b?c#d%a needle').waitFor();
  await page.reload();
  await page.locator('pre').filter({ hasText: 'a needle' }).waitFor();
  await button(page, 'Delete').click();
  await page.getByRole('dialog').waitFor();
  await assertUsable(task, page);
  await confirm(page, 'Delete');
  await eventually(async () => (await client.kv.get(`${id}/a/../b?c#d%`)) === null, 'the key is deleted');
}

async function logs(task: Task): Promise<void> {
  const { t, id, client, open } = task;
  await client.logs.create(id, { keep: { bytes: 5_000_000 } });
  await client.write(Array.from({ length: 120 }, (_, at) => ({ append: id, data: `record ${at}.` })));
  await client.consumers.seek(id, 'mailer', 100);
  const unused = [1, 2, 3, 4].map((number) => `0-unused-${number}`);
  for (const log of unused) await client.logs.create(log);
  const page = await open();
  await openPage(page, 'Logs');
  await link(page, id).waitFor();
  t.is(await link(page, '0-unused-1').count(), 0);
  await page.getByRole('link', { name: /^Show \d+ empty logs$/ }).click();
  await link(page, '0-unused-1').waitFor();
  for (const log of unused) await client.logs.delete(log);
  await page.getByLabel('Search logs').fill(id);
  await row(page, 'Logs', /mailer: lag 20.*5\.0.MB120/).waitFor();
  await assertUsable(task, page);
  await link(page, id).click();
  await row(page, 'Consumers', 'mailerok10020').waitFor();
  await page.getByText('record 119.').waitFor();
  await client.append(id, MARKUP);
  await client.append(id, '\x1b[31mred\x1b[0m');
  await page.getByText('␛[31mred␛[0m').waitFor();
  await client.append(id, Uint8Array.of(0, 255, 16));
  await page.getByText('00 ff 10').waitFor();
  await page.getByRole('list', { name: 'Records' }).getByText(MARKUP).waitFor();
  await assertUsable(task, page);
  await button(page, 'Oldest').click();
  await page.getByText('record 0.').waitFor();
  await button(page, 'Newer').click();
  await page.getByText('record 99.').waitFor();
  await button(page, 'Follow').click();
  await page.getByText('00 ff 10').waitFor();
}

async function locks(task: Task): Promise<void> {
  const { t, id, client, open } = task;
  const name = `${id}/a:b`;
  const held = await client.lock(name, { holder: 'alice', ttlMs: 60_000 });
  const waiting = client.lock(name, { holder: MARKUP, ttlMs: 60_000 });
  await using _leadership = await client.elections.campaign(`${id}-leader`, MARKUP, { ttlMs: 60_000 });
  await client.jobs.once(`${id}-backup`, { everyMs: 86_400_000, node: 'pi1' }, async () => {});
  const page = await open();
  await openPage(page, 'Locks');
  await row(page, 'Elections', `${id}-leader${MARKUP}`).waitFor();
  await row(page, 'Periodic jobs', new RegExp(`${id}-backup.*on pi1succeeded`)).waitFor();
  await link(page, name).click();
  await row(page, 'Holders', new RegExp(`alice${held.token}.*\\d.s`)).waitFor();
  await row(page, 'Queue', MARKUP)
    .filter({ hasText: /exclusive.*\d.s/ })
    .waitFor();
  await assertUsable(task, page);
  await button(page, `Force-release ${name}`).click();
  await confirm(page, 'Cancel');
  t.is((await client.locks.list()).find(({ lock }) => lock === name)?.grants[0]?.token, held.token);
  await button(page, `Force-release ${name}`).click();
  await confirm(page, 'Force-release');
  await using next = await waiting;
  await row(page, 'Holders', `${MARKUP}${next.token}`).waitFor();
  await held.release().catch(() => {});
}

async function services(task: Task): Promise<void> {
  const { t, id, client, open, origin } = task;
  await using _leader = await client.elections.campaign(`home-${id}`, MARKUP, { ttlMs: 60_000 });
  await using _instance = await client.services.register(`secret-${id}`, MARKUP, { ttlMs: 60_000 });
  await using address = await client.lock('vip-192.0.2.53', { holder: 'n1', ttlMs: 60_000 });
  const page = await open();
  await openPage(page, 'Services');
  await row(page, 'Services', `home-${id}electionn1value: ${MARKUP}`).waitFor();
  await row(page, 'Services', `secret-${id}service${MARKUP}1 instance`).waitFor();
  // A phone shows no header row.
  const first = row(page, 'Services', /./)
    .filter({ has: page.getByRole('cell') })
    .first();
  await first.filter({ hasText: /^no standby192\.0\.2\.53.*held for/ }).waitFor();
  await assertUsable(task, page);

  const guest = await open(`${origin}/services`);
  await row(guest, 'Services', '192.0.2.53').waitFor();
  await guest.getByLabel('API token').waitFor();
  t.is(await row(guest, 'Services', id).count(), 0);
  await guest.getByLabel('API token').fill(HOME_TOKEN);
  await guest.keyboard.press('Enter');
  await row(guest, 'Services', `home-${id}`).waitFor();
  t.is(await row(guest, 'Services', 'secret').count(), 0);
  await address.release();
  await button(guest, 'Sign out').click();
  await link(guest, 'Run a periodic job on one node').click();
  await guest.getByText('docs/recipes/cron-once.md').waitFor();
  await assertUsable(task, guest);
}

async function nodes(task: Task): Promise<void> {
  const page = await task.open();
  await page.getByText('n1 is leader', { exact: true }).first().waitFor();
  await assertUsable(task, page);
  await openPage(page, 'Nodes');
  await row(page, 'Nodes', /n1127\.0\.0\.1:\d+leaderhealthy\d+\.\d+\.\d+/).waitFor();
  await page.getByRole('progressbar', { name: 'sessions' }).waitFor();
  await page.getByRole('region', { name: 'Leader changes' }).getByText('n1 is leader').waitFor();
  // This lab has no Prometheus.
  const alerts = [{ name: 'BrambleNoLeader', severity: 'critical', summary: MARKUP }];
  const view = (await (await fetch(`${task.origin}/api/nodes`)).json()) as NodesView;
  await page.route('**/api/nodes*', (route) =>
    route.fulfill({ json: { ...view, alerts, grafana: task.origin } }),
  );
  await page.getByRole('region', { name: 'Alerts' }).getByText(MARKUP).waitFor();
  await link(page, 'Open Grafana').waitFor();
  await assertUsable(task, page);
  await page.goBack();
  await page.getByRole('heading', { name: 'Timeline' }).waitFor();
}

async function playground(task: Task): Promise<void> {
  const page = await task.open(`${task.origin}/playground#scene=no-fsync`);
  await page.getByRole('button', { name: /^n1: / }).waitFor();
  const slider = (await page.getByRole('slider').boundingBox())!;
  task.t.true(slider.x + slider.width <= page.viewportSize()!.width);
  task.t.true((await page.getByRole('button', { name: 'Next event' }).boundingBox())!.height <= 70);
  await page.locator('.mutation pre span').first().filter({ hasText: /\S/ }).waitFor();
  await assertUsable(task, page);
}

async function access(task: Task): Promise<void> {
  const { t, id, client, open, origin, lab } = task;
  await client.write([
    { put: `home/${id}`, value: 'kitchen' },
    { put: `secret-${id}`, value: 'private' },
  ]);
  for (const log of [`home-${id}`, `secret-${id}`]) await client.logs.create(log);
  await using _lock = await client.lock(`home-${id}`, { ttlMs: 60_000 });
  const page = await open(`${origin}/locks`);
  await page.getByRole('button', { name: `Force-release home-${id}`, disabled: true }).waitFor();
  await openPage(page, 'Keys');
  const signIn = async (token: string): Promise<void> => {
    await page.getByLabel('API token').fill(token);
    await page.keyboard.press('Enter');
  };
  await signIn(readFileSync(lab.tokenFile, 'utf8').trim());
  await page
    .getByRole('alert')
    .filter({ hasText: /does not know the API token\.$/ })
    .waitFor();
  await assertUsable(task, page);
  await signIn(HOME_TOKEN);
  await link(page, 'home/').click();
  await row(page, 'Keys', `${id}kitchen`).waitFor();
  await page.goto(`${origin}/keys#prefix=secret&key=secret-${id}`);
  await page.getByText('cannot read keys with this prefix').waitFor();
  await page.getByRole('alert').filter({ hasText: 'is limited to the prefixes' }).waitFor();
  t.notRegex(await page.locator('#page').innerText(), /private/);
  await openPage(page, 'Logs');
  await page.getByLabel('Search logs').fill(id);
  await link(page, `home-${id}`).waitFor();
  t.is(await link(page, `secret-${id}`).count(), 0);
  await openPage(page, 'Locks');
  await page.getByRole('heading', { name: 'Elections' }).waitFor();
  await page.getByRole('button', { name: `Force-release home-${id}`, disabled: true }).waitFor();
  await button(page, 'Sign out').click();
  await page.getByLabel('API token').waitFor();
}

const TASKS = {
  'services show what runs where, as far as the token may see, or else the recipes': services,
  'keys are browsed, watched, searched, edited with compare-and-swap, created and deleted': keys,
  'logs show their consumers’ lag, page, follow, and show binary records as hex': logs,
  'locks show holders, queues, elections and jobs, and are force-released after a confirmation': locks,
  'nodes show their health, limits, leader changes and alerts': nodes,
  'the playground fits the screen, and shows the code around an injected bug': playground,
  'no token and the agent token show no data, and a limited token only its prefixes': access,
};

/** Returns the lab that the tasks share. */
export function testDataTasks(
  test: TestFn,
  looks: readonly (readonly [Device, 'light' | 'dark'])[],
): () => DataLab {
  const shared = shareDataLab(test);
  for (const [device, scheme] of looks) {
    for (const [title, task] of Object.entries(TASKS)) {
      test.serial(`${device}, ${scheme}: ${title}`, (t) => {
        const lab = shared();
        const open = (url = lab.lab.console): Promise<Page> => visit(t, lab, url, device, scheme);
        return task({ ...lab, t, id: `${task.name}-${device}-${scheme}`, open });
      });
    }
  }
  return shared;
}
