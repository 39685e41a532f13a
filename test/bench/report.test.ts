// The report reflects exactly the results of a run.

import { posix } from 'node:path';
import test from 'ava';
import { describeKnee } from '../../bench/explain.ts';
import { evaluateGoals } from '../../bench/goals.ts';
import { cpuBreakdown } from '../../bench/profile.ts';
import { goalsText } from '../../bench/report.ts';
import { type Curve, type Metric, type Results, type Row, spread, summarize } from '../../bench/results.ts';
import { REPORT, reportFiles } from '../../bench/write.ts';

const row = (id: string, title: string, systems: Record<string, Partial<Record<Metric, number>>[]>): Row => ({
  id,
  title,
  systems: Object.entries(systems).map(([system, rounds]) => summarize(system, rounds)),
});

const curve = (
  id: string,
  unit: string,
  rates: readonly (readonly [x: number, rate: number, cpu: number])[],
): Curve => ({
  id,
  unit,
  title: 'append',
  points: rates.map(([x, perSecond, serverMicroseconds]) => ({
    x,
    systems: [summarize('bramble', [{ perSecond, serverMicroseconds }])],
  })),
});

const results: Results = {
  machine: {
    processor: 'A <fast> one',
    cores: 2,
    memoryGibibytes: 4,
    kernel: 'Linux 6',
    disk: 'ext4 on /dev/x',
  },
  versions: { bramble: 'abcdef0', etcd: '3.4.23' },
  began: '2026-01-02T03:04:05.000Z',
  loadBefore: 0.1,
  seconds: 4,
  rounds: 3,
  tookSeconds: 700,
  notes: ['loss: left out'],
  rows: [
    row('lock-64', 'locks', {
      bramble: [7_000, 8_000, 9_000].map((perSecond) => ({ perSecond, p99Ms: 10 })),
      'etcd (Go)': [{ perSecond: 1_000, p99Ms: 60 }],
    }),
    row('append-64', 'appends', {
      bramble: [
        {
          perSecond: 4_000,
          leaderMicroseconds: 200,
          followerMicroseconds: 90,
          clientMicroseconds: 70,
          serverMicroseconds: 380,
        },
      ],
      'etcd (Go)': [{ perSecond: 8_000 }],
    }),
    row('lock-1-slow', 'one client, slow syncs', {
      bramble: [{ perSecond: 20 }],
      'etcd (Go)': [{ perSecond: 10 }],
    }),
    { ...row('failover', 'failover', {}), failure: 'no leader' },
  ],
  curves: [
    curve('grow-locks', 'locks', [
      [1, 4_000, 300],
      [100_000, 3_900, 310],
    ]),
  ],
  profiles: [
    {
      id: 'append-64',
      role: 'leader',
      parts: [
        { name: 'garbage collection', part: 0.4 },
        { name: 'raft', part: 0.2 },
      ],
    },
  ],
};

test('goalsText: if a run measured nothing to compare with, it reports that no goal can be evaluated', (t) => {
  t.regex(goalsText(results), /^\d+ of \d+ goals met, in 700 s$/m);
  t.regex(goalsText({ ...results, rows: [] }), /^no goal can be evaluated, /);
});

test('reportFiles: the report lists goals with their ratios, explains each unmet goal, and names what failed', (t) => {
  const files = reportFiles(results);
  const page = files.get(REPORT) ?? '';
  t.true(page.includes('| 8,000 | 1,000 | 8× | ≥ 8 | met |'), page);
  t.true(page.includes('| 4,000 | 8,000 | 0.5× | ≥ 5 | **not met** |'));
  t.true(
    page.includes(
      '200 µs at the leader, 90 µs at each follower, 70 µs at the client; 1.8 of 2 cores are busy',
    ),
  );
  t.true(page.includes('garbage collection 40 %, raft 20 %. Next: allocate fewer objects per request'));
  t.true(page.includes('8,000 (7,000–9,000)'));
  t.true(
    page.includes(
      'at most 5,000 appends per second on single-core servers, and multiple groups 7,895, 1.6 times as many',
    ),
  );
  for (const said of ['A <fast> one', 'etcd 3.4.23', '- loss: left out', '- failover: no leader'])
    t.true(page.includes(said), said);
  for (const [, plot] of page.matchAll(/\]\((.*\.svg)\)/g))
    t.true(files.has(posix.join(posix.dirname(REPORT), plot ?? '')), `${plot} is written`);
  t.false(/NaN|undefined|Infinity/.test([...files.values()].join('')));
});

test('reportFiles: workloads with slow syncs have a goal, and a table that says how the disk was slowed', (t) => {
  const page = reportFiles(results).get(REPORT) ?? '';
  t.true(page.includes('| 20 | 10 | 2× | ≥ 2.5 | **not met** |'), page);
  const [, slow = ''] = page.split('## On a slow disk');
  t.regex(slow, /by 15 ms, for both systems alike/);
  t.regex(slow, /\*\*one client, slow syncs\*\*<br>bramble \| 20 \|/);
  const without = { ...results, rows: results.rows.filter(({ id }) => id !== 'lock-1-slow') };
  t.false(reportFiles(without).get(REPORT)?.includes('slow disk'));
});

test('verdicts: a goal without measurements is skipped, and a limit is met when it is just reached', (t) => {
  t.is(evaluateGoals(results).length, 4);
  const idle = row('idle', 'idle', { bramble: [{ bytesPerMinute: 0 }] });
  t.deepEqual(
    evaluateGoals({ ...results, rows: [idle] }).map(({ isMet }) => isMet),
    [true],
  );
  const busy = row('idle', 'idle', { bramble: [{ bytesPerMinute: 1 }] });
  t.deepEqual(
    evaluateGoals({ ...results, rows: [busy] }).map(({ isMet }) => isMet),
    [false],
  );
});

test('describeKnee: names the point where a rate falls, and whether CPU or waiting is the cause', (t) => {
  const of = (...points: [number, number, number][]): string =>
    describeKnee(curve('grow-log', 'bytes', points), 2);
  t.regex(of([1, 100, 10], [10, 95, 10], [100, 90, 10]), /^The curve has no knee/);
  t.regex(of([1, 100, 10], [10, 95, 10], [100, 50, 10]), /^The knee is at 100 bytes.* it waits/);
  t.regex(
    of([1, 100, 10], [10, 50, 20], [100, 45, 20]),
    /^The knee is at 10 bytes.* costs more CPU there, 10 to 20 µs/,
  );
});

test('spread: the median of an even number of rounds lies between the two middle values', (t) => {
  t.deepEqual(spread([4, 1, 3, 2]), { median: 2.5, least: 1, most: 4 });
  t.deepEqual(spread([7]), { median: 7, least: 7, most: 7 });
});

test('cpuBreakdown: native functions count for their caller; idle time and samples outside the interval do not count', (t) => {
  const frame = (id: number, functionName: string, url: string, children: number[] = []) => ({
    id,
    children,
    callFrame: { functionName, url },
  });
  const nodes = [
    frame(1, '(root)', '', [2, 4, 5]),
    frame(2, 'step', 'file:///x/core/raft/raft.ts', [3]),
    frame(3, 'push', ''),
    frame(4, '(idle)', ''),
    frame(5, '(garbage collector)', ''),
  ];
  const profile = { nodes, startTime: 100, samples: [2, 3, 4, 5, 5], timeDeltas: [10, 20, 50, 10, 1_000] };
  t.deepEqual(cpuBreakdown(profile, 100, 200), [
    { name: 'raft', part: 0.75 },
    { name: 'garbage collection', part: 0.25 },
  ]);
});
