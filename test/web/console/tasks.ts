// The console's main user tasks, each at projector, laptop, tablet and phone sizes. A fake agent supplies each state on
// demand. Each browser has a test file that runs the tasks.

import type { ExecutionContext, TestFn } from 'ava';
import { artifactPath } from '../../support/browser.ts';
import { faultView } from '../../support/cluster-view.ts';
import type { Teardown } from '../../support/processes.ts';
import { recordedElection } from '../../support/recorded-election.ts';
import { CLIPPED_TEXT } from './clipped-text.ts';
import { type FakeAgent, type FakeAgentOptions, startFakeAgent } from './fake-agent.ts';
import {
  acceptAllRequests,
  FILES,
  fiveServers,
  happening,
  IDS,
  MARKUP,
  refusal,
  VERDICT,
} from './fixtures.ts';
import { type Tab, type Target, User } from './user.ts';

const SIZES = {
  projector: [1920, 1080],
  laptop: [1280, 800],
  tablet: [820, 1180],
  phone: [390, 844],
} as const;
type Device = keyof typeof SIZES;
const DEVICES = Object.keys(SIZES) as Device[];

interface Visit {
  readonly t: ExecutionContext;
  readonly user: User;
  readonly device: Device;
  open(options?: Partial<FakeAgentOptions> & { readonly hash?: string }): Promise<FakeAgent>;
  /** Saves a screenshot if BRAMBLE_TEST_PICTURES is set. */
  picture(name: string): Promise<void>;
}

const button = (words: string | RegExp): Target => ['button', words];
const server = (id: string, state = ''): Target => ['#ring .server', new RegExp(`^Server ${id}:.*${state}`)];
const event = (words: string | RegExp = ''): Target => ['#event-list li', words];
const answer = (words: string): Target => ['#answer', words];
const HEADLINE: Target = ['.headline'];
const RING: Target = ['#ring svg'];
const NO_FAULTS: Target = ['#faults .note', 'No active faults.'];

async function assertReadable({ t, user, device }: Visit, what: string): Promise<void> {
  if (device !== 'projector') return;
  const pixels = await user.smallestFontSize();
  t.true(pixels >= 24, `${what} has letters of ${pixels} px`);
}

async function lecture(visit: Visit): Promise<void> {
  const { t, user, open, picture } = visit;
  const happenings = [
    happening({ text: 'n4 is leader, term 2', msAgo: 90_000 }),
    happening({
      kind: 'fault',
      text: 'n4 killed',
      msAgo: 70_000,
      fault: faultView({ kind: 'kill', node: 'n4' }),
    }),
    happening({ msAgo: 69_000 }),
    happening({ kind: 'standstill', text: 'writes stalled for 396 ms (n4 killed)', msAgo: 60_000 }),
    happening({ kind: 'verdict', text: `lab: ${VERDICT}`, msAgo: 50_000 }),
  ];
  const agent = await open({ hash: '&lecture', happenings });
  await user.sees(event('Writes stalled for 396 ms'));
  const rows = await user.texts(['#event-list span']);
  t.deepEqual(rows, ['Writes stalled for 396 ms (n4 killed)', 'n1 is leader, term 3', 'n4 killed']);
  await user.sees(['#locks', 'alice']);
  await user.sees(['#scenario', `${VERDICT}At the last fault, writes stalled for 396 ms`]);
  t.true((await user.isInViewport(HEADLINE)) && (await user.isInViewport(RING)));
  t.false(await user.scrollsSideways());
  await picture('lecture');
  t.deepEqual(await user.read(CLIPPED_TEXT), []);
  await assertReadable(visit, 'the lecture view');

  await user.click(server('n2'));
  await user.sees(button('Pause n2 for 20 s'));
  t.true(
    (await user.isInViewport(HEADLINE)) && (await user.isInViewport(server('n2'))),
    'both stay beside the form',
  );
  await assertReadable(visit, 'the form');
  await user.click(button('Pause n2 for 20 s'));
  await user.sees(server('n2', 'paused'));
  t.like(JSON.parse(agent.requests[0]!.split('/api/faults ')[1]!), { kind: 'pause', node: 'n2' });
  await user.seesNo(button('Close'));

  await user.click(button('Leave (L)'));
  await user.sees(['h2', 'Timeline']);
  t.is(await user.read('location.hash'), '');
  // The lecture view hides the form until the user selects a target.
  await user.click(server('n3'));
  await user.press('l');
  await user.sees(button('Leave (L)'));
  t.deepEqual(await user.texts(button('Close')), []);
  t.is(await user.read('location.hash'), '#lecture');
}

async function lock({ t, user, open, picture }: Visit): Promise<void> {
  const agent = await open({ happenings: [refusal(1_000, 2_466)] });
  const lockEntries = '[aria-label="Holders and waiters of files"] li';
  await user.sees([lockEntries, 'alice']);
  t.deepEqual(await user.texts([lockEntries]), [
    'aliceholder · token 2,467',
    `${MARKUP}is next`,
    'session 10',
    'and 4 more',
  ]);
  await user.sees([
    '#locks',
    'A stale write by loop.py with token 2,466 was rejected: alice held “files” with token 2,467.',
  ]);
  await user.click(button('Pause the holder'));
  await user.sees(answer('is paused for longer than its lease'));
  t.deepEqual(agent.requests, ['POST /api/paused-holder {"lock":"files"}']);
  agent.show(fiveServers({ locks: [{ ...FILES, holders: [{ ...FILES.holders[0]!, paused: true }] }] }));
  await user.sees([lockEntries, /paused · .* of its lease left/]);
  await picture('lock');
  t.is(await user.read("document.querySelectorAll('img').length"), 0);
}

async function election(visit: Visit): Promise<void> {
  const { t, user, open, picture } = visit;
  await open({ recording: recordedElection() });
  const servers: Target = ['#picture .server'];
  const flights = (kind: string): Target => [`#picture .flights .${kind}`];
  await user.click(button('Freeze and replay'));
  await user.sees(['#picture .server', 'n2: leader, term 2']);
  t.is(
    await user.read("document.getElementById('part').selectedOptions[0].text"),
    'n1 wins term 3, 2\u00a0s earlier',
  );

  await user.click(button('Play'));
  await user.sees(['#clock', /^(?!350\.0)/]);
  await user.click(['#play']);
  await user.sees(button('Play'));

  await user.drag(['#moment'], [0.5, 0.5], [0, 0.5]);
  await user.sees(['#clock', '350.0 ms before the election']);
  for (let steps = 0; (await user.texts(['#clock', '5.1 ms into'])).length === 0; steps++) {
    if (steps === 20) throw new Error('the steps do not stop at a vote');
    await user.press('ArrowRight');
  }
  t.deepEqual(await user.texts(servers), [
    'n1: candidate, term 3, votes for n1',
    'n2: down, term 2, voted for n2',
    'n3: follower, term 3, votes for n1',
    'n4: follower, term 3, votes for n1',
    'n5: follower, term 3, has not voted',
  ]);
  t.is((await user.texts(flights('vote.reply'))).length, 3);
  await user.sees(['#picture .labels text', /^vote granted/]);
  await picture('election');
  t.deepEqual(await user.read(CLIPPED_TEXT), []);
  for (const part of ['#picture svg', '#moment', '#play', '#live', '#clock', '#moments li'])
    t.true(await user.isInViewport([part]), part);
  await assertReadable(visit, 'the replay');
  await user.click(['#legend label', 'votes']);
  await user.seesNo(flights('vote'));
  await user.click(button('Step forward'));
  await user.sees(['#moments li', 'n1 wins a majority and becomes leader of term 3.']);

  // Show the whole record, and go back in it to the old leader.
  await user.press('ArrowDown', ['#part']);
  await user.sees(['#clock', '0.000 s before the freeze']);
  await user.sees(['#picture .server', 'n1: leader, term 3']);
  await user.drag(['#moment'], [0.98, 0.5], [0.25, 0.5]);
  await user.sees(['#picture .server', 'n2: leader, term 2']);
  await user.press('Escape');
  await user.seesNo(['#replay']);
  t.is(await user.focused(), 'Freeze and replay');
}

/** True once the page has drawn the newest change of leader. It draws at least every quarter of a second. */
const HAS_DRAWN = `[...document.querySelectorAll('.leaders li')].some((bar) => bar.title === 'n2')`;

async function events({ t, user, open }: Visit): Promise<void> {
  const hour = Array.from({ length: 1_800 }, (_, at) => refusal(3_600_000 - at * 2_000, at));
  const leaders = Array.from({ length: 300 }, (_, at) =>
    happening({ text: `n${(at % 5) + 1} is leader, term ${at + 1}`, msAgo: 3_590_000 - at * 10_000 }),
  );
  const agent = await open({ happenings: [...leaders, ...hour] });
  await user.sees(event('n5 is leader, term 300'));
  agent.emit(refusal(0, 9_999));
  await user.sees(event(/loop\.py with token 9,999.*1,801 times/));
  const { x, y, width, height } = await user.reach(['#events']);
  await user.tab.page.mouse.move(Math.round(x + width / 2), Math.round(y + height / 2));
  const first: Target = ['#event-list span', /^n1 is leader, term 1$/];
  const box = "document.getElementById('events')";
  // Firefox scrolls by one box at most for each turn of the wheel.
  const isAtEnd = `${box}.scrollTop + ${box}.clientHeight > ${box}.scrollHeight - 2`;
  while (!(await user.read(isAtEnd))) {
    const top = await user.read<number>(`${box}.scrollTop`);
    await user.tab.wheel(4_000);
    await user.until(`${box}.scrollTop > ${top} || ${isAtEnd}`);
    t.true((await user.texts(event())).length < 60);
  }
  // New events must not move the row that the user is reading.
  const before = await user.reach(first);
  agent.emit(happening({ node: 'n2', text: 'n2 is leader, term 999' }));
  await user.until(HAS_DRAWN);
  t.true(Math.abs((await user.box(first)).y - before.y) < 4);
  await user.press('ArrowDown', ['#which']);
  await user.sees(event('n2 is leader, term 999'));
  t.deepEqual(await user.texts(event('loop.py')), []);
}

async function split({ t, user, open }: Visit): Promise<void> {
  const agent = await open();
  await user.drag(RING, [0.75, 0.04], [0.6, 0.5], [0.5, 0.97]);
  await user.sees(button(/^Split n2, n3 from n1, n4, n5 for|^Split n1, n4, n5 from n2, n3 for/));
  if ((await user.texts(button('Close'))).length > 0) await user.click(button('Close'));

  await user.click(button('Split in two'));
  for (const id of IDS) {
    const isChosen = (await user.texts(['#composer input:checked + span', id])).length > 0;
    if (isChosen !== (id === 'n1' || id === 'n5')) await user.click(['#composer fieldset span', id]);
  }
  await user.click(['#composer fieldset span', /^10 s$/]);
  await user.click(button('Split n1, n5 from n2, n3, n4 for 10 s'));
  await user.sees(answer('n1, n5 cut off from n2, n3, n4, for 10 s.'));
  const sides = [
    ['n1', 'n5'],
    ['n2', 'n3', 'n4'],
  ];
  t.deepEqual(agent.requests, [
    `POST /api/faults ${JSON.stringify({ kind: 'partition', sides, ttlSeconds: 10 })}`,
  ]);
  await user.sees(['#active-faults li', 'cut off']);
  t.is((await user.texts(['#active-faults li'])).length, 1);

  agent.show(
    fiveServers({
      faults: [faultView({ kind: 'pause', node: 'n1', peer: null }), faultView({ id: 'n2-b', node: 'n2' })],
    }),
  );
  await user.sees(['#active-faults li', 'n1 paused']);
  await user.click(button('Heal all'));
  await user.sees(answer('All faults healed.'));
  await user.sees(NO_FAULTS);
  t.is(agent.requests.at(-1), 'DELETE /api/faults');
}

async function keyboard({ t, user, open, picture }: Visit): Promise<void> {
  const agent = await open();
  await user.press('Tab', ['#motion']);
  t.regex(await user.focused(), /^Server n1:/);
  await user.press('Enter');
  await user.press('Space', ['#composer input[value="kill"]']);
  await user.sees(button('Kill n1 for 20 s'));
  const isAllInSight = async (): Promise<boolean> =>
    (await user.isInViewport(HEADLINE)) && user.isInViewport(RING);
  t.true(await isAllInSight(), 'while the form is open');
  await picture('choosing');
  await user.press('Enter', button('Kill n1 for 20 s'));
  await user.sees(answer('n1 killed, for 20 s.'));
  await user.sees(server('n1', 'down'));
  await picture('begun');
  t.true(await isAllInSight(), 'when the fault has begun');

  const faults = ['n2', 'n3'].map((node) => faultView({ id: `${node}-a`, kind: 'kill', node, peer: null }));
  agent.show(fiveServers({ faults }));
  await user.seesNo(answer('n1 killed, for 20 s.'));
  await user.focus(button('Heal: n2 killed'));
  agent.show(fiveServers({ faults: faults.slice(1) }));
  await user.seesNo(button('Heal: n2 killed'));
  t.is(await user.focused(), 'Heal: n3 killed');
  await user.press('Enter');
  await user.sees(NO_FAULTS);
  t.is(await user.focused(), 'Active faults');
  await user.sees(['[role="status"]', `Passed: ${VERDICT}`]);
}

/** One test covers all sizes, because the page takes five seconds to offer the lab’s command. */
async function endOfLab({ t, user, open, picture }: Visit): Promise<void> {
  const agent = await open({ lab: 'npm run lab -- --nodes 5' });
  agent.stop();
  await user.sees(['#again']);
  await user.sees(['.headline', 'Cannot reach the agent of n1']);
  for (const device of DEVICES) {
    await user.tab.resize(SIZES[device][0], SIZES[device][1]);
    await user.reach(server('n5'));
    t.true(await user.isInViewport(['#again', 'npm run lab -- --nodes 5']), device);
    t.deepEqual(await user.texts(['.elsewhere a']), IDS.slice(1));
  }
  await picture('stopped');
  await user.press('f');
  await user.sees(['#replay-notice', 'The agent is not responding.']);
  await user.click(button('Back to live'));
  await agent.restart();
  await user.sees(['.headline', 'n1 is leader']);
  t.deepEqual(await user.texts(['#again']), []);
}

const TASKS = {
  'lecture view: opens by key, button and URL, reports the stall, and can still inject a fault': lecture,
  'lock: names its holder and waiters, explains a fenced write, and can pause the holder': lock,
  'election: freezes, plays, and goes back by slider and by steps, with each server’s term and vote':
    election,
  'events: the oldest are reachable after an hour of repeated events, and few rows are rendered': events,
  'split: by a line and by choosing sides it is one fault, and “Heal all” ends it': split,
  'keyboard: servers come first in tab order, the diagram stays visible, focus is kept, the verdict is announced':
    keyboard,
};

/** Declares the tests. All of them use the one tab that `openTab` opens. */
export function testTasks(
  test: TestFn,
  browser: string,
  openTab: (t: Teardown) => Promise<Tab>,
  devices: readonly Device[] = DEVICES,
): void {
  const undos: (() => Promise<void> | void)[] = [];
  let tab: Tab;
  test.before(async () => {
    tab = await openTab({ teardown: (undo) => void undos.push(undo) });
  });
  test.after.always(async () => {
    for (const undo of undos) await undo();
  });
  const run = async (
    t: ExecutionContext,
    device: Device,
    task: (visit: Visit) => Promise<void>,
  ): Promise<void> => {
    const user = new User(tab);
    const open: Visit['open'] = async ({ hash = '', ...options } = {}) => {
      const agent: FakeAgent = await startFakeAgent(t, {
        view: fiveServers(),
        respond: acceptAllRequests(() => agent),
        ...options,
      });
      // If the last page had the same port, the browser would not load the page again.
      await tab.page.goto('about:blank');
      await tab.resize(SIZES[device][0], SIZES[device][1]);
      await tab.page.goto(`${agent.address}#token=secret${hash}`);
      await user.sees(server('n5'));
      return agent;
    };
    const picture = async (name: string): Promise<void> => {
      if (process.env.BRAMBLE_TEST_PICTURES === undefined) return;
      await tab.page.screenshot({ path: `${artifactPath(`${name}-${device}-${browser}`)}.png` });
    };
    await task({ t, user, device, open, picture });
    t.deepEqual(tab.errors.splice(0), []);
  };
  for (const device of devices)
    for (const [title, task] of Object.entries(TASKS))
      test.serial(`${device}, ${title}`, (t) => run(t, device, task));
  test.serial(
    'all sizes, lab stopped: the page says that its agent is gone, keeps its diagram and the other consoles, and resumes with the next lab',
    (t) => run(t, 'projector', endOfLab),
  );
}
