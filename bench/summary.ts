// The README's summary of a run: a short table, and what a node needs. The verdict above it is written by hand.

import { formatNumber } from './format.ts';
import { markOf, SEPARATE_MARK } from './merge.ts';
import { type Metric, median, type Results, type SystemName } from './results.ts';
import { hasNats, valuesOf } from './table.ts';
import { GIGABIT_APPENDS, GIGABIT_SCAN, LARGE_APPENDS, LARGE_SCAN, PACED_APPENDS } from './workloads.ts';

export const SUMMARY_START = 'These [benchmarks]';

interface Line {
  readonly title: string;
  readonly id: string;
  readonly metric: Metric;
}

const hasGigabitLinks = ({ rows }: Results): boolean =>
  rows.some(({ id, series }) => id === GIGABIT_APPENDS.id && series.length > 0);

/** The rows with large records that the README judges by: those on links like a Raspberry Pi's, if the run has them. */
export function largeRows(results: Results): { readonly appends: string; readonly reads: string } {
  const [appends, reads] = hasGigabitLinks(results)
    ? [GIGABIT_APPENDS, GIGABIT_SCAN]
    : [LARGE_APPENDS, LARGE_SCAN];
  return { appends: appends.id, reads: reads.id };
}

const linesOf = (results: Results): readonly Line[] => [
  { title: 'locks acquired and released per second, by 64 clients', id: 'lock-64', metric: 'perSecond' },
  { title: 'failover of an idle cluster, in ms', id: 'failover-idle', metric: 'outageMs' },
  { title: "an append's latency at ten per second, in ms", id: PACED_APPENDS.id, metric: 'p50Ms' },
  {
    title: `reads of large records${hasGigabitLinks(results) ? ' on links of 1 Gbit/s' : ''}, in MB/s`,
    id: largeRows(results).reads,
    metric: 'megabytesPerSecond',
  },
  { title: "a server's private memory after load, in MiB", id: 'memory-loaded', metric: 'privateMebibytes' },
];

/** NaN if the run did not measure it. */
export function figure(
  { rows }: Results,
  name: SystemName,
  { id, metric }: Pick<Line, 'id' | 'metric'>,
): number {
  const row = rows.find((each) => each.id === id);
  return median(valuesOf(row, name, metric));
}

function nodeNeeds(results: Results): string[] {
  const [percent, mebibytes] = (['nodePercent', 'privateMebibytes'] as const).map((metric) =>
    figure(results, 'bramble', { id: 'idle-node', metric }),
  ) as [number, number];
  if (!Number.isFinite(percent + mebibytes)) return [];
  return [
    `An idle node with server, agent, gateway and a virtual address used ${formatNumber(percent)} % of a core and ${formatNumber(mebibytes)} MiB of private memory. Expect a Pi's core to be several times slower.`,
  ];
}

/** Returns null if the results lack a figure of bramble or of etcd. */
export function summaryOf(results: Results): string | null {
  const { machine, network, versions } = results;
  const others: SystemName[] = hasNats(results) ? ['etcd', 'NATS'] : ['etcd'];
  const cells = (line: Line): number[] =>
    ['bramble' as const, ...others].map((name) => figure(results, name, line));
  const isMeasured = (line: Line): boolean =>
    Number.isFinite(figure(results, 'bramble', line) + figure(results, 'etcd', line));
  const lines = linesOf(results);
  if (!lines.every(isMeasured)) return null;
  const mark = ({ id }: Line): string => markOf(results.rows.find((row) => row.id === id));
  const separate = lines.some((line) => mark(line) !== '')
    ? ` Rows with ${SEPARATE_MARK} are from a run of their own, so compare their figures only within the row.`
    : '';
  const cell = (value: number): string => (Number.isFinite(value) ? formatNumber(value) : '–');
  const heads = others.map((name) => `${name} ${name === 'NATS' ? versions.nats : versions.etcd}`);
  const path = network === 'bridge' ? 'with Ethernet-sized packets' : 'over loopback';
  return [
    `${SUMMARY_START}(docs/internals/benchmarks.md) ran three servers of each system on one machine with ${machine.cores} cores, ${path}, and synced every write.${separate}`,
    [
      `| measurement | bramble | ${heads.join(' | ')} |`,
      `|---|--:|${'--:|'.repeat(others.length)}`,
      ...lines.map((line) => `| ${line.title}${mark(line)} | ${cells(line).map(cell).join(' | ')} |`),
    ].join('\n'),
    ...nodeNeeds(results),
  ].join('\n\n');
}
