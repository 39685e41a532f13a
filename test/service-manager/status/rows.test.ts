// The rows that `status`, `doctor` and the console's Services page derive from locks, keys and units.

import test from 'ava';
import { assessUnits } from '#node-manager/doctor/services.ts';
import type {
  Facts,
  JobFacts,
  LockFacts,
  NodeFacts,
  QueueFacts,
  RecipeFacts,
  Unit,
} from '#service-manager/status/facts.ts';
import { NO_RECIPES } from '#service-manager/status/facts.ts';
import { describeFaults } from '#service-manager/status/faults.ts';
import { serviceRows } from '#service-manager/status/rows.ts';
import { serviceLines } from '#service-manager/status/summary.ts';
import { parseUnits } from '#service-manager/status/units.ts';
import { delayParts } from '../../support/cluster-view.ts';
import { findingsOfRows } from '../../support/doctor-findings.ts';

const VIP = '10.0.0.53';
const HELD = { hasAddress: true };

/** A node for each unit. `down` stands for a dead node. */
const nodesWith = (...units: (Partial<Unit> | 'down')[]): NodeFacts[] =>
  units.map((unit, at) => ({
    id: `n${at + 1}`,
    address: `10.0.0.${at + 1}:7700`,
    isDown: unit === 'down',
    units: [
      { kind: 'address', name: VIP, state: 'running', reason: null, hasAddress: false, ...Object(unit) },
    ],
  }));
const party = (node: number) => ({ client: 'raspberrypi', address: `10.0.0.${node}:40000` });
const lock = (name: string, holder: number, ...waiters: number[]): LockFacts => ({
  name,
  holder: { ...party(holder), token: 1 },
  waiters: waiters.map(party),
});
const rowsOf = (facts: Partial<Facts>) =>
  serviceRows({ nodes: [], locks: [], recipes: null, formatSpan: (ms) => `${ms} ms`, ...facts });

const unhealthy = { state: 'unhealthy', reason: 'the check exited with 1' } as const;
const UNHEALTHY = 'is unhealthy: the check exited with 1';
const failed = { state: 'failed', reason: 'exited with 78' } as const;

/** Each situation's units and its lock's holder and waiters; then state, holder, standbys and problems. */
const ADDRESSES: Readonly<Record<string, readonly [NodeFacts[], number[] | null, string]>> = {
  'a standby': [nodesWith(HELD, {}), [1, 2], 'ok|n1|n2|'],
  'a failed unit that is still queued': [
    nodesWith(HELD, failed),
    [1, 2],
    'no standby|n1||n2 has a failed unit: exited with 78',
  ],
  'a dead node that is still queued': [nodesWith(HELD, 'down', {}), [1, 2, 3], 'degraded|n1|n3|n2 is down'],
  'no healthy node': [nodesWith(unhealthy), [], `no holder|||n1 ${UNHEALTHY}`],
  'an unhealthy holder': [nodesWith({ ...unhealthy, ...HELD }), [1], `last resort|n1||n1 ${UNHEALTHY}`],
  'a blocked takeover': [nodesWith({}, {}), [1, 2], 'no holder|n1|n2|n1 has the lock, but not the address'],
  'no quorum': [nodesWith({}, {}), null, 'unknown|||'],
  'no units, on machines that are not members': [
    [],
    [8, 9],
    'ok|raspberrypi (10.0.0.8)|raspberrypi (10.0.0.9)|',
  ],
};

for (const [situation, [nodes, parties, expected]] of Object.entries(ADDRESSES)) {
  test(`serviceRows, doctor: an address with ${situation}`, (t) => {
    const [holder, ...waiters] = parties ?? [];
    const locks = parties && (holder === undefined ? [] : [lock(`vip-${VIP}`, holder, ...waiters)]);
    const rows = rowsOf({ nodes, locks });
    t.deepEqual(
      rows.map(({ state, on, standbys, problems }) => [state, on, standbys, problems].join('|')),
      [expected],
    );
    t.like(findingsOfRows(rows), [{ state: rows[0]?.level.replace('failure', 'wrong') }]);
  });
}

const PINNED = { ...failed, ...HELD, isPermanent: true, device: 'end0' };
const MAC = '02:00:00:00:00:0a';
const held = [lock(`vip-${VIP}`, 1, 2)];

/** Each situation's facts, its state, and the first command of its remedy. */
const REMEDIES: Readonly<Record<string, readonly [Partial<Facts>, string, string]>> = {
  'a lost majority': [
    { nodes: nodesWith({ device: 'end0' }, 'down', 'down'), locks: null, isLeaderless: true },
    'unknown',
    `sudo ip address add ${VIP}/32 dev end0`,
  ],
  'an interface name from a forged agent': [
    { nodes: nodesWith({ device: 'a; rm -r /' }), locks: null, isLeaderless: true },
    'unknown',
    `sudo ip address add ${VIP}/32 dev INTERFACE`,
  ],
  'a copy that was added by hand': [
    { nodes: nodesWith({}, PINNED), locks: held },
    'pinned',
    `sudo ip address delete ${VIP}/32 dev end0`,
  ],
  'such a copy beside its holder': [
    { nodes: nodesWith({ ...HELD, conflict: MAC }, PINNED), locks: held },
    'conflict',
    `sudo ip address delete ${VIP}/32 dev end0`,
  ],
  'a second holder, by its unit': [
    { nodes: nodesWith({ ...HELD, conflict: MAC }, {}), locks: held },
    'conflict',
    `sudo systemctl disable --now bramble-vip@${VIP}`,
  ],
  'a second holder, by its key': [
    {
      locks: held,
      recipes: { ...NO_RECIPES, elections: [{ name: `vip-${VIP}`, value: 'n1', conflict: MAC }] },
    },
    'conflict',
    `sudo systemctl disable --now bramble-vip@${VIP}`,
  ],
  'a check that fails everywhere': [
    { nodes: nodesWith(unhealthy, unhealthy) },
    'no holder',
    `sudo bramble check-health ${VIP}`,
  ],
  'a machine that blocks the takeover': [
    { nodes: nodesWith({ device: 'end0' }, {}), locks: held },
    'no holder',
    `sudo arping -c 2 -I end0 ${VIP}`,
  ],
  'a check that fails on the standby': [
    { nodes: nodesWith(HELD, unhealthy), locks: [lock(`vip-${VIP}`, 1)] },
    'no standby',
    `sudo bramble check-health ${VIP}`,
  ],
  'a standby that a new SD card has replaced': [
    { nodes: [...nodesWith(HELD), { ...nodesWith({}, {})[1]!, units: [] }], locks: [lock(`vip-${VIP}`, 1)] },
    'no standby',
    `sudo bramble vip show ${VIP}`,
  ],
  'only a former holder': [{ formerAddresses: [VIP] }, 'no holder', `journalctl -u bramble-vip@${VIP}`],
};

for (const [situation, [facts, state, command]] of Object.entries(REMEDIES)) {
  test(`serviceRows: status and doctor give the next command for an address with ${situation}`, (t) => {
    const rows = rowsOf(facts);
    t.like(rows, [{ state }]);
    t.is(serviceLines(rows, { colour: (_, text) => text, columns: null })[3], `  ${command}`);
    t.true(findingsOfRows(rows)[0]?.remedy?.includes(`\n  ${command}`));
  });
}

test('serviceRows: names the machine of a clone that holds an address under a member’s name', (t) => {
  const holder = { client: 'n2', address: '10.0.0.9:40000', token: 1 };
  const [row] = rowsOf({ nodes: nodesWith({}, {}), locks: [{ name: `vip-${VIP}`, holder, waiters: [] }] });
  t.regex(`${row?.problems[0]}\n${row?.remedy}`, /calls itself n2, but is at 10.0.0.9\n.*clone/);
});

test('serviceRows: an address that may have been given up is a warning, not a failure', (t) => {
  t.like(rowsOf({ formerAddresses: [VIP] }), [{ level: 'warning', state: 'no holder' }]);
});

test('describeFaults: names each fault, and accepts anything from an agent', (t) => {
  const faults = [
    { kind: 'delay', node: 'n1', peer: 'n2', expiresInMs: 5_000 },
    { kind: 'kill', node: 'n\u001b3', peer: null, expiresInMs: -1 },
  ];
  t.regex(
    describeFaults(faults)!.text,
    /delay on n1 towards n2 \(ends in 5 ?s\), kill on n\\\S+3 \(overdue\)$/,
  );
  t.regex(describeFaults(delayParts())!.text, /a fault: delay on n3 \(ends in 20 ?s\)$/);
  t.deepEqual([[], null, 'x'].map(describeFaults), [null, null, null]);
  t.notThrows(() => describeFaults([null, 7]));
});

const job = (name: string, more: Partial<JobFacts> = {}): JobFacts => ({
  ...{ name, node: 'n1', status: 'succeeded', exitCode: 0 },
  ...{ startedMsAgo: 5, succeededMsAgo: 4, nextPeriodInMs: 9, overdue: false, dueMsAgo: -20, ...more },
});

test('serviceRows: puts failures first, then warnings, and lists an address once', (t) => {
  const consumer = { log: 'l', lag: 3, state: 'ok' as const };
  const recipes: RecipeFacts = {
    ...NO_RECIPES,
    elections: [
      { name: 'e', value: 'v' },
      { name: `vip-${VIP}`, value: 'pi1' },
    ],
    instances: ['a:1', 'b:1'].map((address) => ({ name: 's', address })),
    jobs: [job('a'), job('b', { status: 'failed', exitCode: 3 }), job('c', { overdue: true })],
    consumers: ['x', 'y'].map((name) => ({ ...consumer, name, lock: name })),
  };
  const locks = [lock(`vip-${VIP}`, 1, 2), lock(`vip-${VIP}.preferred`, 2), lock('e', 2), lock('x', 1)];
  const rows = rowsOf({ nodes: nodesWith(HELD, {}), locks, recipes });
  t.deepEqual(
    rows.map(({ name, state, on, details }) => `${name}|${state}|${on}|${details.join('; ')}`),
    [
      'c|overdue|n1|last run 5 ms ago: succeeded; next period in 9 ms',
      'b|failed|n1|last run 5 ms ago: failed, exit 3; last success 4 ms ago; next period in 9 ms',
      'y of l|not running||lag 3',
      `${VIP}|ok|n1|`,
      'e|ok|n2|value: v',
      's|ok|a:1,b:1|2 instances',
      'a|ok|n1|last run 5 ms ago: succeeded; next period in 9 ms',
      'x of l|ok|n1|lag 3',
    ],
  );
});

test('serviceRows: a queue shows its jobs and where they run, and warns of parked jobs and of no workers', (t) => {
  const rowOf = (more: Partial<QueueFacts>) => {
    const queue = {
      log: 'l',
      name: 'q',
      state: 'ok' as const,
      waiting: 0,
      running: 0,
      parked: 0,
      suspects: 0,
      problem: null,
      workers: [],
      ...more,
    };
    const nodes = [{ id: 'n1', address: '10.0.0.1:7700', hostName: 'pi1', isDown: false, units: [] }];
    return rowsOf({ nodes, recipes: { ...NO_RECIPES, queues: [queue] } })[0];
  };
  const held = { waiting: 5, parked: 1, workers: [{ name: 'a.sh@pi1', jobs: [] }] };
  const throttled = rowOf({ ...held, parked: 0, throttled: true });
  t.deepEqual(
    [throttled?.state, throttled?.details.at(-1)],
    ['ok', 'starts one job per second because its jobs fail'],
  );
  t.is(rowOf({ ...held, problem: 'stalled' })?.state, 'stalled');
  t.regex(rowOf({ ...held, problem: 'too-many-delayed' })?.remedy ?? '', /^no new job starts/);
  const workers = [
    { name: 'a.sh@pi1', jobs: [{ offset: 7, attempt: 2 }] },
    { name: 'b.py@pi1', jobs: [] },
    { name: 'b.py@laptop', jobs: [{ offset: 8, attempt: 1 }] },
  ];
  t.like(rowOf({ waiting: 1_200, running: 2, workers }), {
    name: 'q of l',
    state: 'ok',
    on: ['b.py@laptop', 'n1'],
    details: [
      '1,200 waiting, 2 running, 0 parked',
      '3 workers',
      'job 7 on n1 (attempt 2), job 8 on b.py@laptop',
    ],
  });
  t.like(rowOf({}), { level: 'ok', state: 'idle' });
  t.like(rowOf({ waiting: 1 }), { level: 'warning', state: 'no workers' });
  t.regex(rowOf({ waiting: 1 })?.remedy ?? '', /journalctl -u bramble-work@q$/);
  t.like(rowOf({ state: 'log-deleted' }), { level: 'failure', state: 'log deleted' });
  t.like(rowOf({ parked: 1 }), { level: 'warning', state: 'parked jobs' });
  t.regex(rowOf({ parked: 1 })?.remedy ?? '', /bramble work parked l --name q$/);
});

test('serviceRows: says what an overdue job has missed', (t) => {
  const problemsOf = (more: Partial<JobFacts>) =>
    rowsOf({ recipes: { ...NO_RECIPES, jobs: [job('a', more)] } })[0]?.problems;
  const overdue = { overdue: true, dueMsAgo: 3 };
  t.deepEqual(problemsOf({}), []);
  t.deepEqual(problemsOf(overdue), ['a success was due 3 ms ago, but no node has started a new run']);
  t.deepEqual(problemsOf({ ...overdue, status: 'running' }), ['a success was due 3 ms ago']);
  t.deepEqual(problemsOf({ overdue: true }), ['its record is dated in the future, so a clock is wrong']);
});

test('serviceLines: puts the details below their row if the terminal is too narrow', (t) => {
  const rows = rowsOf({ recipes: { ...NO_RECIPES, jobs: [job('a', { overdue: true, dueMsAgo: 3 })] } });
  t.is(serviceLines(rows, { colour: (_, text) => text, columns: 200 }).length, 2);
  t.deepEqual(serviceLines(rows, { colour: (_, text) => text, columns: 80 }), [
    'KIND  NAME  STATE    ON',
    'job   a     overdue  n1',
    '    a success was due 3 ms ago, but no node has started a new run; last run 5 ms',
    '    ago: succeeded; next period in 9 ms',
  ]);
});

test('serviceLines: stays a few lines for 100,000 jobs, and keeps a user’s text on its line', (t) => {
  const jobs = Array.from({ length: 100_000 }, (_, at) => job(`j${at}`, { overdue: at < 12, node: 'a\nb' }));
  const lines = serviceLines(rowsOf({ recipes: { ...NO_RECIPES, jobs } }), {
    colour: (_, text) => text,
    columns: null,
  });
  t.is(lines.join('\n').split('\n').length, 12);
  t.is(lines.at(-1), 'and 99990 more, of which 2 need attention; --json lists all');
});

test('parseUnits, assessUnits: a unit has failed if it is given up or restarts after an error', (t) => {
  const block = (id: string, result: string, status: number, active: string, sub: string): string =>
    `Result=${result}\nExecMainStatus=${status}\nId=${id}\nActiveState=${active}\nSubState=${sub}\n`;
  const units = parseUnits(
    [
      block('a', 'exit-code', 78, 'failed', 'failed'),
      block('b', 'signal', 9, 'activating', 'auto-restart'),
      block('c', 'success', 0, 'activating', 'auto-restart'),
      block('d', 'success', 0, 'inactive', 'dead'),
    ].join('\n'),
  );
  t.deepEqual(
    [...units.values()].map(({ state }) => state),
    ['failed', 'failed', 'running', 'stopped'],
  );
  t.like(assessUnits(units), [
    { state: 'warning', text: 'a has failed: exited with 78 (bad configuration)' },
    { state: 'warning', text: 'b has failed: killed by signal 9, and is restarting' },
  ]);
});
