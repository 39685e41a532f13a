// Formats a run's results as one Markdown table.

import { formatNumber, formatSpread } from './format.ts';
import { markOf } from './merge.ts';
import {
  type Metric,
  median,
  metricValues,
  type Results,
  type Row,
  type SystemName,
  spread,
} from './results.ts';
import {
  BUSY_WORKERS,
  CARD_APPENDS,
  COLD_APPENDS,
  EMPTY_JOBS,
  GATEWAY_JOBS,
  GATEWAY_WORKLOADS,
  GIGABIT_APPENDS,
  GIGABIT_SCAN,
  HEADLINE_WORKLOADS,
  IDLE_WATCHES,
  LARGE_APPENDS,
  LARGE_APPENDS_ON_LOOPBACK,
  LARGE_SCAN,
  LONE_APPENDS,
  PACED_APPENDS,
  SHARED_WORKLOADS,
  SLOW_DISK_WORKLOADS,
  SMALL_SCAN,
  TRICKLES,
  WATCHED_PUT,
} from './workloads.ts';

const RATE_UNITS = {
  lock: 'cycles/s',
  append: 'writes/s',
  put: 'writes/s',
  read: 'reads/s',
  scan: 'records/s',
  work: 'jobs/s',
} as const;

/** A line of the table. Its label is the row's title, followed by `suffix`. */
type Line = readonly [id: string, metric: Metric, unit: string, suffix?: string];

const LINES: readonly Line[] = [
  ...[...HEADLINE_WORKLOADS, ...SLOW_DISK_WORKLOADS, ...SHARED_WORKLOADS, ...GATEWAY_WORKLOADS].map(
    ({ id, workload }): Line => [id, 'perSecond', RATE_UNITS[workload.type]],
  ),
  [COLD_APPENDS.id, 'perSecond', RATE_UNITS.append],
  [LONE_APPENDS.id, 'perSecond', RATE_UNITS.append],
  [PACED_APPENDS.id, 'p50Ms', 'ms', ': median latency'],
  ...TRICKLES.flatMap(({ id }): Line[] => [
    [id, 'p50Ms', 'ms', ': median latency'],
    [id, 'serversPercent', '% of a core', ': CPU of all three servers'],
  ]),
  [CARD_APPENDS.id, 'megabytesPerSecond', 'MB/s'],
  [GIGABIT_APPENDS.id, 'megabytesPerSecond', 'MB/s'],
  [LARGE_APPENDS.id, 'megabytesPerSecond', 'MB/s'],
  [LARGE_APPENDS_ON_LOOPBACK.id, 'megabytesPerSecond', 'MB/s'],
  [SMALL_SCAN.id, 'perSecond', RATE_UNITS.scan],
  [GIGABIT_SCAN.id, 'megabytesPerSecond', 'MB/s'],
  [LARGE_SCAN.id, 'megabytesPerSecond', 'MB/s'],
  [BUSY_WORKERS.id, 'busyPercent', '% busy'],
  ...[...EMPTY_JOBS, GATEWAY_JOBS].map(({ id }): Line => [id, 'perSecond', RATE_UNITS.work]),
  ['backup', 'durationMs', 'ms'],
  [IDLE_WATCHES.id, 'perSecond', 'writes/s'],
  [WATCHED_PUT.id, 'p50Ms', 'ms', ': median latency'],
  ['grow-locks', 'percentOfBaseline', '% of the rate without them'],
  ['grow-locks-renewed', 'percentOfBaseline', '% of the rate without them'],
  ['lock-64', 'p99Ms', 'ms', ': p99 latency'],
  ['wear-lock-1', 'deviceBytes', 'B/cycle', ': disk writes'],
  ['wear-append-1', 'deviceBytes', 'B/write', ': disk writes'],
  ['wear-append-64', 'deviceBytes', 'B/write', ': disk writes'],
  ['wear-append-4k', 'deviceBytesPerByte', 'B/B of a record', ': disk writes'],
  ['failover', 'outageMs', 'ms'],
  ['failover-idle', 'outageMs', 'ms'],
  ...['idle', 'idle-locks', 'idle-holders'].flatMap((id): Line[] => [
    [id, 'leaderPercent', '% of a core', ' leader: CPU'],
    [id, 'followerPercent', '% of a core', ' follower: CPU'],
  ]),
  ...[
    'memory-fresh',
    'memory-loaded',
    'memory-rested',
    'memory-bulk',
    'memory-sessions',
    'memory-node',
  ].flatMap((id): Line[] => [
    [id, 'privateMebibytes', 'MiB', ': private'],
    [id, 'residentMebibytes', 'MiB', ': resident'],
  ]),
  ['idle-node', 'nodePercent', '% of a core', ': CPU'],
  ['idle-node', 'privateMebibytes', 'MiB', ': private memory'],
  ['startup-put', 'timesNode', '× `node -e 0`', ': duration'],
  ['startup-lock', 'timesNode', '× `node -e 0`', ': duration'],
];

/** A memory row has a sample for each server. Every node must have room for the largest, so only that one counts. */
export function valuesOf(row: Row | undefined, name: SystemName, metric: Metric): number[] {
  const values = metricValues(
    row?.series.find(({ system }) => system === name),
    metric,
  );
  return row?.id.startsWith('memory-') && values.length > 0 ? [Math.max(...values)] : values;
}

export function hasNats({ rows }: Pick<Results, 'rows'>): boolean {
  return rows.some(({ series }) => series.some(({ system }) => system === 'NATS'));
}

/** The ratios of the rounds, or none if the samples do not form pairs. */
function roundRatios(row: Row, ours: readonly number[], theirs: readonly number[]): number[] {
  if (!row.isInterleaved || ours.length !== theirs.length || theirs.includes(0)) return [];
  return ours.map((value, round) => value / (theirs[round] as number));
}

/** Each line shows its spread once: in the ratios if the rounds form pairs, and otherwise in the figures. */
function cellsOf(row: Row, [, metric, unit, suffix = '']: Line, others: readonly SystemName[]): string[] {
  const ours = valuesOf(row, 'bramble', metric);
  const isPaired = roundRatios(row, ours, valuesOf(row, 'etcd', metric)).length > 0;
  const figure = (values: readonly number[]): string => {
    const range = spread(values);
    if (range === null) return '–';
    return isPaired ? formatNumber(range.median) : formatSpread(range);
  };
  const comparisons = others.flatMap((name) => {
    const theirs = valuesOf(row, name, metric);
    const ratio = median(ours) / median(theirs);
    if (!Number.isFinite(ratio)) return [figure(theirs), '–'];
    const ratios = [ratio, ...roundRatios(row, ours, theirs)];
    return [
      figure(theirs),
      formatSpread({ median: ratio, min: Math.min(...ratios), max: Math.max(...ratios) }),
    ];
  });
  return [`${row.title}${suffix}${markOf(row)}`, unit, figure(ours), ...comparisons];
}

export function comparisonTable({ rows }: Results): string {
  const others: SystemName[] = ['etcd', 'etcd with TLS'];
  if (hasNats({ rows })) others.push('NATS');
  const lines = LINES.flatMap((line) =>
    rows.filter(({ id }) => id === line[0]).map((row) => cellsOf(row, line, others)),
  );
  const format = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
  const head = format(['measurement', 'unit', 'bramble', ...others.flatMap((name) => [name, 'ratio'])]);
  return [head, `|---|---|--:|${'--:|--:|'.repeat(others.length)}`, ...lines.map(format)].join('\n');
}

/** Each round of the large appends with its slowest sync, which shows whether a slow round met a stall of the disk. */
export function syncTable({ rows }: Results): string | null {
  const ids = [GIGABIT_APPENDS, LARGE_APPENDS, LARGE_APPENDS_ON_LOOPBACK].map(({ id }) => id);
  const list = (values: readonly number[]): string => values.map(formatNumber).join(' / ') || '–';
  const lines = rows
    .filter(({ id }) => ids.includes(id))
    .flatMap(({ title, series }) =>
      series
        .filter((each) => metricValues(each, 'slowestSyncMs').length > 0)
        .map(
          (each) =>
            `| ${title} | ${each.system} | ${list(metricValues(each, 'megabytesPerSecond'))} | ${list(metricValues(each, 'slowestSyncMs'))} |`,
        ),
    );
  if (lines.length === 0) return null;
  return [
    '| measurement | system | MB/s in each round | slowest sync in each round, at most, in ms |',
    '|---|---|--:|--:|',
    ...lines,
  ].join('\n');
}

/** A system that has a figure despite an error was measured again, so the error does not explain that figure. */
function describeFailure({ series, failures }: Row, error: string): string {
  const failed = series.find(({ system }) => error.startsWith(`${system}: `));
  if (failed === undefined || failed.samples.length === 0) return error.split('\n')[0]!;
  const count = failures.filter((each) => each.startsWith(`${failed.system}: `)).length;
  const attempts = count === 1 ? 'one attempt' : `${count} attempts`;
  return `${attempts} with ${failed.system} failed, so its figure comes from the ${failed.samples.length} that succeeded`;
}

/** What failed or was skipped in the table's rows. */
export function tableFailures({ rows }: Results): string[] {
  const lines = rows
    .filter(({ id }) => LINES.some(([line]) => line === id))
    .flatMap((row) => row.failures.map((error) => `${row.title}: ${describeFailure(row, error)}`));
  return [...new Set(lines)];
}
