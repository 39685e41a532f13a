// The README's summary of a run: a short table, and what a node needs. The verdict above it is written by hand.

import { formatNumber } from './format.ts';
import { markOf, SEPARATE_MARK } from './merge.ts';
import { type Metric, median, type Results, type SystemName } from './results.ts';
import { hasNats, valuesOf } from './table.ts';
import {
  CARD_APPENDS,
  CARD_BYTES_PER_SECOND,
  GIGABIT_APPENDS,
  GIGABIT_SCAN,
  LARGE_APPENDS,
  LARGE_SCAN,
  PACED_APPENDS,
} from './workloads.ts';

export const SUMMARY_START = 'These [benchmarks]';

interface Line {
  readonly title: string;
  readonly id: string;
  readonly metric: Metric;
  /** The system without whose figure the line says nothing. */
  readonly rival: SystemName;
  /** If true, results without this figure still have a summary. */
  readonly isOptional?: boolean;
}

function line(title: string, id: string, metric: Metric, rival: SystemName = 'etcd'): Line {
  return { title, id, metric, rival };
}

const hasGigabitLinks = ({ rows }: Results): boolean =>
  rows.some(({ id, series }) => id === GIGABIT_APPENDS.id && series.length > 0);

/** The rows with large records that the README shows: those on links like a Raspberry Pi's, if the run has them. */
export function largeRows(results: Results): { readonly appends: string; readonly reads: string } {
  const [appends, reads] = hasGigabitLinks(results)
    ? [GIGABIT_APPENDS, GIGABIT_SCAN]
    : [LARGE_APPENDS, LARGE_SCAN];
  return { appends: appends.id, reads: reads.id };
}

const linesOf = (large: ReturnType<typeof largeRows>): readonly Line[] => [
  line('lock cycles per second', 'lock-64', 'perSecond'),
  line('small appends per second', 'append-64', 'perSecond'),
  line('small reads per second', 'read-64', 'perSecond'),
  line('large appends in MB/s', large.appends, 'megabytesPerSecond'),
  line('large reads in MB/s', large.reads, 'megabytesPerSecond'),
  {
    ...line(
      `large appends on a disk of ${CARD_BYTES_PER_SECOND / 1e6} MB/s, like an SD card, in MB/s`,
      CARD_APPENDS.id,
      'megabytesPerSecond',
    ),
    isOptional: true,
  },
  {
    ...line("an append's latency at a home's rate of ten per second, in ms", PACED_APPENDS.id, 'p50Ms'),
    isOptional: true,
  },
  line('empty jobs per second in a work queue with 16 workers', 'work-16', 'perSecond', 'NATS'),
  line('failover of an idle cluster, in ms', 'failover-idle', 'outageMs'),
  line("idle leader's CPU, in % of a core", 'idle', 'leaderPercent'),
  line("leader's CPU while ten clients hold a lock, in % of a core", 'idle-holders', 'leaderPercent'),
  line("a server's private memory after load, in MiB", 'memory-loaded', 'privateMebibytes'),
  line("a server's resident memory after load, in MiB", 'memory-loaded', 'residentMebibytes'),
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

/** Returns null if the results lack a figure of bramble or of a line's rival. */
export function summaryOf(results: Results): string | null {
  const { machine, network, versions } = results;
  const others: SystemName[] = hasNats(results) ? ['etcd', 'NATS'] : ['etcd'];
  const cells = (line: Line): number[] =>
    ['bramble' as const, ...others].map((name) => figure(results, name, line));
  const isMeasured = (line: Line): boolean =>
    Number.isFinite(figure(results, 'bramble', line) + figure(results, line.rival, line));
  const lines = linesOf(largeRows(results)).filter(
    (line) => others.includes(line.rival) && (!line.isOptional || isMeasured(line)),
  );
  if (!lines.every(isMeasured)) return null;
  const mark = ({ id }: Line): string => markOf(results.rows.find((row) => row.id === id));
  const separate = lines.some((line) => mark(line) !== '')
    ? ` Rows with ${SEPARATE_MARK} are from a run of their own, so compare their figures only within the row.`
    : '';
  const cell = (value: number): string => (Number.isFinite(value) ? formatNumber(value) : '–');
  const heads = others.map((name) => `${name} ${name === 'NATS' ? versions.nats : versions.etcd}`);
  const path = network === 'bridge' ? 'with Ethernet-sized packets' : 'over loopback';
  const caveat = hasNats(results) ? " NATS's reads may be stale, and its locks have no queue." : '';
  const links = hasGigabitLinks(results)
    ? " For the large records, each server's link was limited to 1 Gbit/s, like a Pi's port; the full table also has them without a limit. bramble's large reads fill that link only if the CPU is fast enough."
    : '';
  return [
    `${SUMMARY_START}(docs/internals/benchmarks.md) ran three servers of each system on one machine with ${machine.cores} cores, ${path}, and synced every write.`,
    [
      `| measurement | bramble | ${heads.join(' | ')} |`,
      `|---|--:|${'--:|'.repeat(others.length)}`,
      ...lines.map((line) => `| ${line.title}${mark(line)} | ${cells(line).map(cell).join(' | ')} |`),
    ].join('\n'),
    `A lock cycle is one acquire and its release. The first three rows were measured with 64 clients at once.${links}${caveat}${separate}`,
    ...nodeNeeds(results),
  ].join('\n\n');
}
