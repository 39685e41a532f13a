// What `status`, `doctor` and `move` conclude from the nodes' set-ups, from dead holders and from failing units.

import test from 'ava';
import { assessSetUps } from '#node-manager/doctor/services.ts';
import type { SetUp } from '#service-manager/records/set-ups.ts';
import { compareForMove } from '#service-manager/status/differences.ts';
import type { Facts, LockFacts, NodeFacts, RecipeFacts, Unit } from '#service-manager/status/facts.ts';
import { NO_RECIPES } from '#service-manager/status/facts.ts';
import { serviceRows } from '#service-manager/status/rows.ts';
import { parseUnits } from '#service-manager/status/units.ts';
import { publicFacts, verdicts } from '#service-manager/status/verdicts.ts';

const UNIT: Unit = { kind: 'election', name: 'web', state: 'running', reason: null, hasAddress: false };
const INSTALLATION = { version: 'package web 1', paths: { '/etc/web': 'a' }, files: { '/etc/web/lan': 'a' } };

const party = (number: number) => ({ client: 'web.sh', address: `10.0.0.${number}:40000` });
const queue = (holder: object, ...waiters: number[]): LockFacts[] => [
  { name: 'web', holder: { ...holder, token: 1 }, waiters: waiters.map(party) },
];
const nodesWith = (...changes: Partial<NodeFacts>[]): NodeFacts[] =>
  [1, 2, 3].map((number, at) => ({
    id: `n${number}`,
    address: `10.0.0.${number}:7700`,
    isDown: false,
    units: [UNIT],
    workers: [],
    ...changes[at],
  }));
const setUpsWith = (...changes: Partial<SetUp>[]): SetUp[] =>
  ['n1', 'n2', 'n3'].map((node, at) => ({
    name: 'web',
    node,
    unit: 'enabled',
    parts: ['unit', 'folder'],
    settings: { ttl: '30s' },
    digests: { probe: 'a' },
    keyId: 'a',
    installation: INSTALLATION,
    ...changes[at],
  }));
const factsWith = (recipes: Partial<RecipeFacts>, more: Partial<Facts> = {}) => ({
  nodes: nodesWith(),
  locks: queue(party(1), 2, 3),
  formatSpan: String,
  ...more,
  recipes: { ...NO_RECIPES, ...recipes },
});
const rowsOf = (recipes: Partial<RecipeFacts>, more?: Partial<Facts>) =>
  serviceRows(factsWith(recipes, more));
const verdictsOf = (facts: ReturnType<typeof factsWith>) => verdicts(facts, publicFacts(facts.recipes, []));

test('a node without the unit or the folder is no standby, and a holder without the unit is a failure', (t) => {
  const setUps = setUpsWith({}, { parts: [] });
  const problems = ['n2 lacks the --unit and the --folder that n1 has'];
  t.like(rowsOf({ setUps }), [{ level: 'warning', state: 'incomplete', standbys: ['n3'], problems }]);
  t.like(rowsOf({ setUps }, { locks: queue(party(2)) }), [{ level: 'failure', state: 'incomplete' }]);
  t.like(rowsOf({ setUps: setUpsWith({}, { parts: ['unit'] }) }), [{ state: 'incomplete' }]);
  const remedyWith = (savedMsAgo: number | null): string =>
    rowsOf({
      setUps: setUpsWith({}, { parts: ['unit'] }),
      folders: [{ name: 'web', savedMsAgo, problem: null }],
    })[0]?.remedy ?? '';
  t.regex(remedyWith(0), /--folder, or, .*folder delete web$/);
  t.regex(remedyWith(null), /failover show web$/);
  t.like(rowsOf({ setUps }, { isRollout: true }), [{ state: 'ok', standbys: ['n2', 'n3'], problems }]);
  t.deepEqual(
    [2, 3].map((to) => compareForMove(setUps, [party(1), party(to)], nodesWith()).lacksPart),
    [true, false],
  );
});

test('a container in the place of a unit, a node that has left and one without a record are no problem', (t) => {
  const left = { nodes: nodesWith({}, { units: [] }), locks: queue(party(1), 3) };
  t.like(rowsOf({ setUps: setUpsWith({ parts: ['container', 'folder'] }) }), [{ state: 'ok' }]);
  t.like(rowsOf({ setUps: setUpsWith({}, { parts: [] }) }, left), [{ state: 'ok' }]);
  t.like(rowsOf({ setUps: setUpsWith().slice(1) }), [{ state: 'ok' }]);
});

test('doctor names each other difference, and the row stays ok', (t) => {
  const differenceOf = (change: Partial<SetUp>): string | undefined => {
    const setUps = setUpsWith({}, {}, change);
    const rows = rowsOf({ setUps });
    t.like(rows, [{ state: 'ok' }]);
    return assessSetUps(rows, setUps, factsWith({}))[0]?.text.replace('the nodes of web differ: ', '');
  };
  const installed = (change: object) => differenceOf({ installation: { ...INSTALLATION, ...change } });
  t.is(differenceOf({ settings: { ttl: '9s' } }), '--ttl is 30s on n1 and n2, but 9s on n3');
  t.is(differenceOf({ digests: { probe: '' } }), '--probe is not set on n3');
  t.is(installed({ version: 'package web 2' }), 'it has package web 1 on n1 and n2, but package web 2 on n3');
  t.is(installed({ files: {} }), '/etc/web/lan is missing on n3');
  t.is(installed({ files: undefined, paths: { '/etc/web': 'b' } }), '/etc/web differs on n1 and n2 from n3');
  t.notRegex(installed({ version: 'a\nb' })!, /\n/);
  for (const unknown of [
    {},
    { settings: {} },
    { installation: undefined },
    { keyId: 'b', digests: { probe: 'b' } },
  ])
    t.is(differenceOf(unknown), undefined);
});

test('a failing service has no row once every node has disabled it, unless it runs outside a unit', (t) => {
  const failures = [{ node: 'n1', count: 3, exitCode: 1 }];
  const lifeCycles = [{ name: 'web', candidates: [], failures, newerFiles: [] }];
  const off = { units: [] };
  const statesOf = (setUps: SetUp[], nodes: NodeFacts[], locks: LockFacts[] = []) =>
    verdictsOf(factsWith({ lifeCycles, setUps }, { nodes, locks })).map(({ state }) => state);
  t.deepEqual(statesOf(setUpsWith(), nodesWith(off, off, off)), []);
  t.deepEqual(statesOf(setUpsWith(), nodesWith(off), queue(party(2), 3)), ['ok']);
  t.deepEqual(statesOf(setUpsWith(), nodesWith({}, off, off)), ['failing']);
  t.deepEqual(statesOf(setUpsWith({ unit: 'none' }), nodesWith(off, off, off)), ['failing']);
  t.deepEqual(statesOf(setUpsWith(), nodesWith({ ...off, workers: undefined }, off, off)), ['failing']);
});

test('a disabled address has no row, also without an agent and with an expired lease', (t) => {
  const name = 'vip-10.0.0.53';
  const off = { name, unit: 'disabled' } as const;
  const more = { nodes: [], formerAddresses: ['10.0.0.53'], locks: [{ name, holder: null, waiters: [] }] };
  t.deepEqual(rowsOf({ setUps: setUpsWith(off, off, off) }, more), []);
  t.like(rowsOf({ setUps: setUpsWith(off, off, { name }) }, more), [{ state: 'no holder' }]);
});

test('a dead holder is a failure with its name, also if it died with the leader', (t) => {
  const nodes = nodesWith({ isDown: true, silentMs: 9_000 });
  const dead = [{ level: 'failure', state: 'no leader', holder: 'n1' }];
  for (const holder of [{ ...party(1), renewedMsAgo: 9_500 }, { renewedMsAgo: 1_000 }])
    t.like(verdictsOf(factsWith({}, { nodes, locks: queue(holder, 2, 3) })), dead);
  const candidates = [{ node: 'n1', token: 1, state: 'holding' as const, reason: null, warning: null }];
  const lifeCycles = [{ name: 'web', candidates, failures: [], newerFiles: [] }];
  t.like(verdictsOf(factsWith({ lifeCycles }, { nodes, locks: queue({}) })), dead);
});

test('after a power cut, a holder is dead although no agent has ever heard from its node', (t) => {
  const candidates = [{ node: 'n1', token: 1, state: 'holding' as const, reason: null, warning: null }];
  const lifeCycles = [{ name: 'web', candidates, failures: [], newerFiles: [] }];
  const nodes = nodesWith({ isDown: true, units: [] });
  const locks = queue({}, 2, 3).map((lock) => ({ ...lock, waiters: [{}, {}, ...lock.waiters] }));
  t.like(rowsOf({ lifeCycles }, { nodes, locks }), [
    { state: 'no leader', problems: ['its holder n1 is down'], standbys: ['n2', 'n3'] },
  ]);
  const overdue = queue({ ...party(1), ttlMs: 30_000, renewedMsAgo: 14_000 }, 2, 3);
  t.like(rowsOf({}, { nodes, locks: overdue }), [{ state: 'no leader' }]);
});

test('a lock from before a power cut is no leader, although its node is back', (t) => {
  const candidates = [{ node: 'n1', token: 1, state: 'holding' as const, reason: null, warning: null }];
  const lifeCycles = [{ name: 'web', candidates, failures: [], newerFiles: [] }];
  const stale = [{ state: 'no leader', problems: ['its lock belongs to a process that no longer runs'] }];
  t.like(rowsOf({ lifeCycles }, { locks: queue({}, 1, 2, 3) }), stale);
  t.like(rowsOf({}, { locks: queue({}, 1, 2, 3) }), stale, 'a dead standby has the lock');
  t.like(rowsOf({ lifeCycles }, { locks: queue({}, 2, 3) }), [{ state: 'ok' }], 'only the leader is new');
});

test('a holder is alive if it renews its lease, or if only its server is known to be down', (t) => {
  const locks = queue({ ...party(1), renewedMsAgo: 1_000 }, 2, 3);
  t.like(rowsOf({}, { nodes: nodesWith({ isDown: true, silentMs: 9_000 }), locks }), [{ state: 'degraded' }]);
  t.like(rowsOf({}, { nodes: nodesWith({ isDown: true, units: [] }), locks }), [{ state: 'ok' }]);
});

test('a failing worker shows in its queue’s row, or in a row of its own', (t) => {
  const failedWorkers = [{ name: 'sum', reason: 'exited with 1' }];
  const nodes = nodesWith({ units: [], failedWorkers }).slice(0, 1);
  const queues = [
    {
      log: 'l',
      name: 'sum',
      state: 'ok' as const,
      waiting: 0,
      running: 0,
      parked: 0,
      suspects: 0,
      problem: null,
      workers: [],
    },
  ];
  for (const [name, recipes] of Object.entries({ sum: {}, 'sum of l': { queues } })) {
    t.like(rowsOf(recipes, { nodes }), [{ name, problems: ['n1 has a failed unit: exited with 1'] }]);
    t.deepEqual(verdictsOf(factsWith(recipes, { nodes })), [
      { kind: 'queue', name, level: 'warning', state: 'worker fails' },
    ]);
  }
});

test('a unit that keeps restarting stays a problem in the moment for which it runs', (t) => {
  const statusOf = (restarts: number, nowUs: number) =>
    parseUnits(
      `Id=a\nActiveState=active\nNRestarts=${restarts}\nExecMainStartTimestampMonotonic=0`,
      nowUs,
    ).get('a');
  t.deepEqual(
    [statusOf(5, 1e6), statusOf(1, 1e6), statusOf(5, 60e6)].map((status) => status?.isRestarting),
    [true, undefined, undefined],
  );
  const nodes = nodesWith({}, {}, { units: [{ ...UNIT, isRestarting: true }] });
  t.like(rowsOf({}, { nodes, locks: queue(party(1), 2) }), [{ state: 'degraded' }]);
  t.like(rowsOf({}, { nodes }), [{ state: 'ok' }]);
});
