// The benchmark page and the README report what a run measured, with units and spread, and name what it did not.

import { readFileSync } from 'node:fs';
import test from 'ava';
import { mergeResults } from '../../bench/merge.ts';
import {
  describeConditions,
  PAGE_FILE,
  README_FILE,
  RESULTS_FILE,
  updatePage,
  updateReadme,
} from '../../bench/report.ts';
import { type Metric, type Results, type Row, type Sample, spread } from '../../bench/results.ts';
import { figure, largeRows } from '../../bench/summary.ts';
import { comparisonTable } from '../../bench/table.ts';

function row(id: string, systems: Record<string, Sample[]>, rest: Partial<Row> = {}): Row {
  const series = Object.entries(systems).map(([system, samples]) => ({ system, samples }));
  return { id, title: id, series, isInterleaved: true, failures: [], ...rest };
}

const rates = (...values: number[]): Sample[] => values.map((perSecond) => ({ perSecond }));

const RESULTS: Results = {
  machine: { processor: 'Test CPU', cores: 2, memoryGibibytes: 4, kernel: 'Linux 6', fileSystem: 'ext4' },
  versions: { bramble: 'abcdef0', node: '24.0.0', etcd: '3.7.4' },
  startedAt: '2026-01-01T00:00:00.000Z',
  loadAverage: 0.1,
  seconds: 2,
  rounds: 3,
  ciphers: ['libsodium'],
  elapsedSeconds: 600,
  rows: [
    row('read-64', {
      bramble: rates(3_000, 4_000, 2_000),
      etcd: rates(1_000, 1_000, 2_000),
      'etcd with TLS': rates(500, 1_000, 500),
    }),
    row(
      'gateway-get',
      { bramble: rates(500, 400, 700), etcd: [] },
      { failures: ['etcd: the load generator exited\nstack'] },
    ),
    row(
      'failover',
      { bramble: [{ outageMs: 200 }, { outageMs: 300 }], etcd: [{ outageMs: 1_500 }, { outageMs: 500 }] },
      { isInterleaved: false },
    ),
    row('memory-fresh', {
      bramble: [{ privateMebibytes: 30, residentMebibytes: 60 }],
      etcd: [{ privateMebibytes: 10, residentMebibytes: 120 }],
    }),
  ],
};

test('comparisonTable: shows units, medians, the spread, and both kinds of memory', (t) => {
  t.deepEqual(comparisonTable(RESULTS).split('\n').slice(2), [
    '| read-64 | reads/s | 3,000 | 1,000 | 3 (1–4) | 500 | 6 (4–6) |',
    '| gateway-get | reads/s | 500 (400–700) | – | – | – | – |',
    '| failover | ms | 250 (200–300) | 1,000 (500–1,500) | 0.25 | – | – |',
    '| memory-fresh: private | MiB | 30 | 10 | 3 | – | – |',
    '| memory-fresh: resident | MiB | 60 | 120 | 0.5 | – | – |',
  ]);
});

test('updatePage: replaces only the comparison, and names the cipher and every failure', (t) => {
  const page = updatePage('# Title\n\n## Comparison with etcd\n\nObsolete.\n\n## Limits\n\nKept.\n', RESULTS);
  t.true(page.startsWith('# Title\n\n## Comparison') && page.endsWith('exited\n\n## Limits\n\nKept.\n'));
  t.notRegex(page, /Obsolete|stack/);
  t.regex(page, /using libsodium/);
  t.regex(page, /^- gateway-get: etcd: the load generator exited$/m);
  t.is(updatePage(page, RESULTS), page);
  t.throws(() => updatePage('# Title\n', RESULTS), { message: /no heading/ });
});

test('updatePage: a failed attempt beside a figure is described, and its raw error is left out', (t) => {
  const rows = [
    row('read-64', { bramble: rates(2), NATS: rates(1, 3) }, { failures: ['NATS: no heartbeat'] }),
  ];
  const page = updatePage('## Comparison with etcd\n', { ...RESULTS, rows });
  t.regex(page, /^- read-64: one attempt with NATS failed, so its figure comes from the 2 that succeeded$/m);
  t.notRegex(page, /heartbeat/);
});

test('updatePage: counts the failed attempts of one system in one line', (t) => {
  const failures = ['NATS: no heartbeat', 'NATS: wrong last sequence'];
  const rows = [row('read-64', { bramble: rates(2), NATS: rates(1, 3) }, { failures })];
  const page = updatePage('## Comparison with etcd\n', { ...RESULTS, rows });
  t.deepEqual(page.match(/\w+ attempts? with NATS/g), ['2 attempts with NATS']);
});

/** bramble has twice etcd's figure in every row, and the same as NATS. */
const SUMMARY_ROWS = Object.entries({
  'lock-64': 'perSecond',
  'append-paced': 'p50Ms',
  'scan-64k': 'megabytesPerSecond',
  'failover-idle': 'outageMs',
  'memory-loaded': 'privateMebibytes',
}).map(([id, metric]) => {
  const samples = (value: number): Sample[] => [{ [metric]: value, residentMebibytes: 3 * value }];
  return row(id, { bramble: samples(20), etcd: samples(10), NATS: samples(21) });
});
const README = '# Title\n\nThese [benchmarks] are obsolete.\n\n| old |\n\n## Limits\n\nKept.\n';

test('updateReadme: replaces the summary, but only if the results have all its figures', (t) => {
  t.is(updateReadme(README, { ...RESULTS, rows: SUMMARY_ROWS.slice(1) }), null);
  const results = { ...RESULTS, rows: SUMMARY_ROWS };
  const readme = updateReadme(README, results) as string;
  t.true(readme.startsWith('# Title\n\nThese') && readme.endsWith('|\n\n## Limits\n\nKept.\n'));
  t.notRegex(readme, /obsolete|\| old|idle node/);
  t.regex(readme, /over loopback.*^\| reads of large records, in MB\/s \| 20 \| 10 \| 21 \|$/ms);
  t.is(updateReadme(readme, results), readme);
});

test('updateReadme: shows the large records on links of 1 Gbit/s if the run has them, and says so', (t) => {
  const limited = ['append-64k-gigabit', 'scan-64k-gigabit'].map((id) =>
    row(id, { bramble: [{ megabytesPerSecond: 7 }], etcd: [{ megabytesPerSecond: 8 }] }),
  );
  t.regex(
    updateReadme(README, { ...RESULTS, rows: [...SUMMARY_ROWS, ...limited] }) ?? '',
    /large records on links of 1 Gbit\/s, in MB\/s \| 7 \| 8 /,
  );
  const skipped = limited.map((each) => ({ ...each, series: [] }));
  t.notRegex(updateReadme(README, { ...RESULTS, rows: [...SUMMARY_ROWS, ...skipped] })!, /Gbit/);
});

test('mergeResults: rows of a partial run replace their namesakes, and both pages mark only them', (t) => {
  const whole = { ...RESULTS, rows: SUMMARY_ROWS };
  const pair = (metric: Metric) => ({ bramble: [{ [metric]: 6 }], etcd: [{ [metric]: 3 }] });
  const merged = mergeResults(whole, {
    ...RESULTS,
    versions: { ...RESULTS.versions, bramble: '1234567' },
    rows: [
      row('idle-holders', pair('leaderPercent'), { otherCpuPercent: 4 }),
      row('append-64k-card', pair('megabytesPerSecond')),
      row('append-paced', pair('p50Ms')),
      row('lock-64', {}, { failures: ['the time limit was reached'] }),
    ],
  });
  const page = updatePage('## Comparison with etcd\n', merged);
  t.is(page.match(/† \|/g)?.length, 4);
  t.regex(
    page,
    /commit abcdef0.*^\| lock-64 \| cycles\/s \| 20 .*^† From a run of its own.*commit 1234567.* 4 %/ms,
  );
  t.is(page.match(/Other processes/g)?.length, 1);
  const readme = updateReadme(README, merged) ?? '';
  t.is(readme.match(/† \| 6 \| 3 \|/g)?.length, 1);
  t.regex(readme, /Rows with † are from a run of their own.*ten per second/s);
  t.notRegex(updateReadme(README, whole) ?? '†', /†/);
  t.throws(() => mergeResults(whole, { ...whole, network: 'bridge' }), { message: /different networks/ });
});

test('updatePage: describes the warm-up and lists the slowest syncs only if the results record them', (t) => {
  const bramble = [
    { megabytesPerSecond: 30, slowestSyncMs: 10, warmUpSeconds: 7 },
    { megabytesPerSecond: 4, slowestSyncMs: 1_000 },
  ];
  const rows = [row('append-64k', { bramble, NATS: [{ megabytesPerSecond: 50, warmUpSeconds: 4 }] })];
  const page = updatePage('## Comparison with etcd\n', { ...RESULTS, rows });
  t.regex(page, /which took 5\.5 \(4–7\) s.*^\| append-64k \| bramble \| 30 \/ 4 \| 10 \/ 1,000 \|$/ms);
  t.notRegex(updatePage(page, RESULTS), /warm-up|slowest sync/);
});

test('the benchmark page and the README match the stored results', (t) => {
  const page = readFileSync(PAGE_FILE, 'utf8');
  const stored = JSON.parse(readFileSync(RESULTS_FILE, 'utf8'));
  t.is(updatePage(page, stored), page);
  const readme = readFileSync(README_FILE, 'utf8');
  t.is(updateReadme(readme, stored), readme);
});

test('spread: the median of an even number of values lies between the two middle ones', (t) => {
  t.deepEqual(spread([4, 1, 3, 2]), { median: 2.5, min: 1, max: 4 });
  t.deepEqual(spread([7]), { median: 7, min: 7, max: 7 });
  t.is(spread([]), null);
});

test('comparisonTable: adds columns for NATS, and shows the memory of the largest server', (t) => {
  const memory = (...values: number[]): Sample[] => values.map((privateMebibytes) => ({ privateMebibytes }));
  const rows = [
    row('memory-loaded', { bramble: memory(40, 60, 41), NATS: memory(30, 10, 20) }, { isInterleaved: false }),
  ];
  const [head, , line] = comparisonTable({ ...RESULTS, rows }).split('\n');
  t.regex(head!, /\| NATS \| ratio \|$/);
  t.is(line, '| memory-loaded: private | MiB | 60 | – | – | – | – | 30 | 2 |');
});

test('updateReadme: shows what a node needs, and says which kind of memory each figure is', (t) => {
  const node = row('idle-node', { bramble: [{ nodePercent: 3.3, privateMebibytes: 97 }] });
  const readme = updateReadme(README, { ...RESULTS, network: 'bridge', rows: [...SUMMARY_ROWS, node] }) ?? '';
  t.regex(readme, /private memory.* \| 20 \| 10 \| 21 \|$/m);
  t.regex(readme, /Ethernet-sized.*3\.3 % of a core and 97 MiB of private memory/s);
});

/** Figures that differ by less than this factor support no claim, because rounds vary that much. */
const CLEAR_FACTOR = 1.15;

test('the README’s verdict follows from the stored results', (t) => {
  const stored = JSON.parse(readFileSync(RESULTS_FILE, 'utf8'));
  const verdict = /^## Performance\n\n(.*)/m.exec(readFileSync(README_FILE, 'utf8'))![1];
  const clauses: string[] = [];
  function claim(clause: string, than: 'higher' | 'lower', id: string, ...metrics: Metric[]): void {
    clauses.push(clause);
    for (const other of ['etcd', 'NATS'] as const)
      for (const metric of metrics) {
        const ratio = figure(stored, 'bramble', { id, metric }) / figure(stored, other, { id, metric });
        t.true((than === 'higher' ? ratio : 1 / ratio) > CLEAR_FACTOR, `${clause} (${other}: ${ratio})`);
      }
  }
  claim('bramble grants locks faster than etcd and NATS,', 'higher', 'lock-64', 'perSecond');
  claim('and replaces a dead leader sooner.', 'lower', 'failover-idle', 'outageMs');
  claim('It is behind both elsewhere: it appends', 'lower', largeRows(stored).appends, 'megabytesPerSecond');
  claim('and reads large records more slowly,', 'lower', largeRows(stored).reads, 'megabytesPerSecond');
  claim('responds later at a low rate,', 'higher', 'append-paced', 'p50Ms');
  claim('takes longer for a backup,', 'higher', 'backup', 'durationMs');
  claim('and needs more memory.', 'higher', 'memory-loaded', 'privateMebibytes', 'residentMebibytes');
  t.is(verdict, clauses.join(' '));
});

test('describeConditions: names the network, and says if other processes disturbed the run', (t) => {
  const rows = [2, 45].map((otherCpuPercent) => row('idle', {}, { otherCpuPercent }));
  t.regex(
    describeConditions({ ...RESULTS, network: 'bridge', rows }),
    /MTU of 1,500.* 45 %.*disturbed 1 of 2 rows/,
  );
  t.regex(
    describeConditions({ ...RESULTS, rows: rows.slice(0, 1) }),
    /loopback.* 2 % of a core during a row\.$/,
  );
});
