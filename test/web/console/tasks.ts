// The console's main user tasks, each at projector, laptop, tablet and phone sizes. A fake agent supplies each state on
// demand. Each browser has a test file that runs the tasks.

import type { ExecutionContext, TestFn } from 'ava';
import { artifactPath } from '../../support/browser.ts';
import { faultView } from '../../support/cluster-view.ts';
import type { Teardown } from '../../support/processes.ts';
import { recordedElection } from '../../support/recorded-election.ts';
import { FILES, five, happening, IDS, MARKUP, obliging, refusal, VERDICT } from './played-cluster.ts';
import { type Stand, type StandOptions, standConsole } from './stand.ts';
import { Person, type Tab, type Target } from './user.ts';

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
  readonly person: Person;
  readonly device: Device;
  open(options?: Partial<StandOptions> & { readonly hash?: string }): Promise<Stand>;
  /** Saves a screenshot if BRAMBLE_TEST_PICTURES is set. */
  picture(name: string): Promise<void>;
}

const button = (words: string | RegExp): Target => ['button', words];
const server = (id: string, state = ''): Target => ['#ring .server', new RegExp(`^Server ${id}:.*${state}`)];
const event = (words: string | RegExp = ''): Target => ['#event-list li', words];
const answer = (words: string): Target => ['#answer', words];
const HEADLINE: Target = ['.headline'];
const RING: Target = ['#ring svg'];
const ALL_WELL: Target = ['#faults .note', 'No active faults.'];

async function assertReadable({ t, person, device }: Visit, what: string): Promise<void> {
  if (device !== 'projector') return;
  const pixels = await person.smallestLetters();
  t.true(pixels >= 24, `${what} has letters of ${pixels} px`);
}

async function lecture(visit: Visit): Promise<void> {
  const { t, person, open, picture } = visit;
  const happenings = [
    happening({ text: 'n4 leads, term 2', msAgo: 90_000 }),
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
  const stand = await open({ hash: '&lecture', happenings });
  await person.sees(event('Writes stalled for 396 ms'));
  const rows = await person.words(['#event-list span']);
  t.deepEqual(rows, ['Writes stalled for 396 ms (n4 killed)', 'n1 leads, term 3', 'n4 killed']);
  await person.sees(['#locks', 'alice']);
  await person.sees(['#scenario', `${VERDICT}At the last fault, writes stalled for 396 ms`]);
  t.true((await person.isInSight(HEADLINE)) && (await person.isInSight(RING)));
  t.false(await person.scrollsSideways());
  await picture('lecture');
  await assertReadable(visit, 'the lecture view');

  await person.click(server('n2'));
  await person.sees(button('Pause n2 for 20 s'));
  t.true(
    (await person.isInSight(HEADLINE)) && (await person.isInSight(server('n2'))),
    'both stay beside the form',
  );
  await assertReadable(visit, 'the form');
  await person.click(button('Pause n2 for 20 s'));
  await person.sees(server('n2', 'paused'));
  t.like(JSON.parse(stand.asked[0]!.split('/api/faults ')[1]!), { kind: 'pause', node: 'n2' });
  await person.seesNo(button('Close'));

  await person.click(button('Leave (L)'));
  await person.sees(['h2', 'Timeline']);
  t.is(await person.read('location.hash'), '');
  // The lecture view hides the form until the user selects a target.
  await person.click(server('n3'));
  await person.press('l');
  await person.sees(button('Leave (L)'));
  t.deepEqual(await person.words(button('Close')), []);
  t.is(await person.read('location.hash'), '#lecture');
}

async function lock({ t, person, open, picture }: Visit): Promise<void> {
  const stand = await open({ happenings: [refusal(1_000, 2_466)] });
  const persons = '[aria-label="Holders and waiters of files"] li';
  await person.sees([persons, 'alice']);
  t.deepEqual(await person.words([persons]), [
    'aliceholder · token 2,467',
    `${MARKUP}is next`,
    'session 10',
    'and 4 more',
  ]);
  await person.sees([
    '#locks',
    'A stale write by loop.py with token 2,466 was rejected: alice holds “files” with token 2,467.',
  ]);
  await person.click(button('Pause the holder'));
  await person.sees(answer('is paused for longer than its lease'));
  t.deepEqual(stand.asked, ['POST /api/paused-holder {"lock":"files"}']);
  stand.show(five({ locks: [{ ...FILES, holders: [{ ...FILES.holders[0]!, paused: true }] }] }));
  await person.sees([persons, /paused · .* of its lease left/]);
  await picture('lock');
  t.is(await person.read("document.querySelectorAll('img').length"), 0);
}

async function election(visit: Visit): Promise<void> {
  const { t, person, open, picture } = visit;
  await open({ recording: recordedElection() });
  const servers: Target = ['#picture .server'];
  const flights = (kind: string): Target => [`#picture .flights .${kind}`];
  await person.click(button('Freeze and replay'));
  await person.sees(['#picture .server', 'n2: leader, term 2']);
  t.is(
    await person.read("document.getElementById('part').selectedOptions[0].text"),
    'n1 wins term 3, 2\u00a0s earlier',
  );

  await person.click(button('Play'));
  await person.sees(['#clock', /^(?!350\.0)/]);
  await person.click(['#play']);
  await person.sees(button('Play'));

  await person.drag(['#moment'], [0.5, 0.5], [0, 0.5]);
  await person.sees(['#clock', '350.0 ms before the election']);
  for (let steps = 0; (await person.words(['#clock', '5.1 ms into'])).length === 0; steps++) {
    if (steps === 20) throw new Error('the steps do not stop at a vote');
    await person.press('ArrowRight');
  }
  t.deepEqual(await person.words(servers), [
    'n1: candidate, term 3, votes for n1',
    'n2: down, term 2, voted for n2',
    'n3: follower, term 3, votes for n1',
    'n4: follower, term 3, votes for n1',
    'n5: follower, term 3, has not voted',
  ]);
  t.is((await person.words(flights('vote.reply'))).length, 3);
  await person.sees(['#picture .labels text', /^vote granted/]);
  await picture('election');
  for (const part of ['#picture svg', '#moment', '#play', '#live', '#clock', '#moments li'])
    t.true(await person.isInSight([part]), part);
  await assertReadable(visit, 'the replay');
  await person.click(['#legend label', 'votes']);
  await person.seesNo(flights('vote'));
  await person.click(button('Step forward'));
  await person.sees(['#moments li', 'n1 wins a majority and becomes leader of term 3.']);

  // Show the whole record, and go back in it to the old leader.
  await person.press('ArrowDown', ['#part']);
  await person.sees(['#clock', '0.000 s before the freeze']);
  await person.sees(['#picture .server', 'n1: leader, term 3']);
  await person.drag(['#moment'], [0.98, 0.5], [0.25, 0.5]);
  await person.sees(['#picture .server', 'n2: leader, term 2']);
  await person.press('Escape');
  await person.seesNo(['#replay']);
  t.is(await person.focused(), 'Freeze and replay');
}

/** True once the page has drawn the newest change of leader. It draws at least every quarter of a second. */
const HAS_DRAWN = `[...document.querySelectorAll('.leaders li')].some((bar) => bar.title === 'n2')`;

async function events({ t, person, open }: Visit): Promise<void> {
  const hour = Array.from({ length: 1_800 }, (_, at) => refusal(3_600_000 - at * 2_000, at));
  const leaders = Array.from({ length: 300 }, (_, at) =>
    happening({ text: `n${(at % 5) + 1} leads, term ${at + 1}`, msAgo: 3_590_000 - at * 10_000 }),
  );
  const stand = await open({ happenings: [...leaders, ...hour] });
  await person.sees(event('n5 leads, term 300'));
  stand.tell(refusal(0, 9_999));
  await person.sees(event(/loop\.py with token 9,999.*1,801 times/));
  const { x, y, width, height } = await person.reach(['#events']);
  await person.tab.page.mouse.move(Math.round(x + width / 2), Math.round(y + height / 2));
  const first: Target = ['#event-list span', /^n1 leads, term 1$/];
  const box = "document.getElementById('events')";
  // Firefox scrolls by one box at most for each turn of the wheel.
  const isAtEnd = `${box}.scrollTop + ${box}.clientHeight > ${box}.scrollHeight - 2`;
  while (!(await person.read(isAtEnd))) {
    const top = await person.read<number>(`${box}.scrollTop`);
    await person.tab.wheel(4_000);
    await person.until(`${box}.scrollTop > ${top} || ${isAtEnd}`);
    t.true((await person.words(event())).length < 60);
  }
  // New events must not move the row that the user is reading.
  const before = await person.reach(first);
  stand.tell(happening({ node: 'n2', text: 'n2 leads, term 999' }));
  await person.until(HAS_DRAWN);
  t.true(Math.abs((await person.box(first)).y - before.y) < 4);
  await person.press('ArrowDown', ['#which']);
  await person.sees(event('n2 leads, term 999'));
  t.deepEqual(await person.words(event('loop.py')), []);
}

async function split({ t, person, open }: Visit): Promise<void> {
  const stand = await open();
  await person.drag(RING, [0.75, 0.04], [0.6, 0.5], [0.5, 0.97]);
  await person.sees(button(/^Split n2, n3 from n1, n4, n5 for|^Split n1, n4, n5 from n2, n3 for/));
  if ((await person.words(button('Close'))).length > 0) await person.click(button('Close'));

  await person.click(button('Split in two'));
  for (const id of IDS) {
    const isChosen = (await person.words(['#composer input:checked + span', id])).length > 0;
    if (isChosen !== (id === 'n1' || id === 'n5')) await person.click(['#composer fieldset span', id]);
  }
  await person.click(['#composer fieldset span', /^10 s$/]);
  await person.click(button('Split n1, n5 from n2, n3, n4 for 10 s'));
  await person.sees(answer('n1, n5 cut off from n2, n3, n4, for 10 s.'));
  const sides = [
    ['n1', 'n5'],
    ['n2', 'n3', 'n4'],
  ];
  t.deepEqual(stand.asked, [
    `POST /api/faults ${JSON.stringify({ kind: 'partition', sides, ttlSeconds: 10 })}`,
  ]);
  await person.sees(['#active-faults li', 'cut off']);
  t.is((await person.words(['#active-faults li'])).length, 1);

  stand.show(
    five({
      faults: [faultView({ kind: 'pause', node: 'n1', peer: null }), faultView({ id: 'n2-b', node: 'n2' })],
    }),
  );
  await person.sees(['#active-faults li', 'n1 paused']);
  await person.click(button('Heal all'));
  await person.sees(answer('All faults healed.'));
  await person.sees(ALL_WELL);
  t.is(stand.asked.at(-1), 'DELETE /api/faults');
}

async function keyboard({ t, person, open, picture }: Visit): Promise<void> {
  const stand = await open();
  await person.press('Tab', ['#motion']);
  t.regex(await person.focused(), /^Server n1:/);
  await person.press('Enter');
  await person.press('Space', ['#composer input[value="kill"]']);
  await person.sees(button('Kill n1 for 20 s'));
  const isAllInSight = async (): Promise<boolean> =>
    (await person.isInSight(HEADLINE)) && person.isInSight(RING);
  t.true(await isAllInSight(), 'while the form is open');
  await picture('choosing');
  await person.press('Enter', button('Kill n1 for 20 s'));
  await person.sees(answer('n1 killed, for 20 s.'));
  await person.sees(server('n1', 'killed'));
  t.true(await isAllInSight(), 'when the fault has begun');

  const faults = ['n2', 'n3'].map((node) => faultView({ id: `${node}-a`, kind: 'kill', node, peer: null }));
  stand.show(five({ faults }));
  await person.seesNo(answer('n1 killed, for 20 s.'));
  await person.focus(button('Heal: n2 killed'));
  stand.show(five({ faults: faults.slice(1) }));
  await person.seesNo(button('Heal: n2 killed'));
  t.is(await person.focused(), 'Heal: n3 killed');
  await person.press('Enter');
  await person.sees(ALL_WELL);
  t.is(await person.focused(), 'Active faults');
  await person.sees(['[role="status"]', `Passed: ${VERDICT}`]);
}

/** One test covers all sizes, because the page takes five seconds to report that the lab has stopped. */
async function endOfLab({ t, person, open, picture }: Visit): Promise<void> {
  const stand = await open({ lab: 'npm run lab -- --nodes 5' });
  stand.stop();
  await person.sees(['.headline', 'The lab has stopped']);
  for (const device of DEVICES) {
    await person.tab.resize(SIZES[device][0], SIZES[device][1]);
    await person.reach(server('n5'));
    t.true(await person.isInSight(['#again', 'npm run lab -- --nodes 5']), device);
    t.deepEqual(await person.words(['#elsewhere']), []);
  }
  await picture('stopped');
  await person.press('f');
  await person.sees(['#replay-notice', 'The agent is not responding.']);
  await person.click(button('Back to live'));
  await stand.again();
  await person.sees(['.headline', 'n1 leads']);
  t.deepEqual(await person.words(['#again']), []);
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
export function testTasks(test: TestFn, browser: string, openTab: (t: Teardown) => Promise<Tab>): void {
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
    const person = new Person(tab);
    const open: Visit['open'] = async ({ hash = '', ...options } = {}) => {
      const stand: Stand = await standConsole(t, { view: five(), answer: obliging(() => stand), ...options });
      // If the last page had the same port, the browser would not load the page again.
      await tab.page.goto('about:blank');
      await tab.resize(SIZES[device][0], SIZES[device][1]);
      await tab.page.goto(`${stand.address}#token=secret${hash}`);
      await person.sees(server('n5'));
      return stand;
    };
    const picture = async (name: string): Promise<void> => {
      if (process.env.BRAMBLE_TEST_PICTURES === undefined) return;
      await tab.page.screenshot({ path: `${artifactPath(`${name}-${device}-${browser}`)}.png` });
    };
    await task({ t, person, device, open, picture });
    t.deepEqual(tab.errors.splice(0), []);
  };
  for (const device of DEVICES)
    for (const [title, task] of Object.entries(TASKS))
      test.serial(`${device}, ${title}`, (t) => run(t, device, task));
  test.serial(
    'all sizes, lab stopped: the page reports it, keeps its diagram, and resumes with the next lab',
    (t) => run(t, 'projector', endOfLab),
  );
}
