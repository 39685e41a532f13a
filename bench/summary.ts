// The README's summary of a run: a short table, and what a node needs. The verdict above it is written by hand.

import { formatNumber } from './format.ts';
import { type Metric, median, type Results, type SystemName } from './results.ts';
import { hasNats, valuesOf } from './table.ts';

export const SUMMARY_START = 'These [benchmarks]';

interface Line {
  readonly title: string;
  readonly id: string;
  readonly metric: Metric;
}

const line = (title: string, id: string, metric: Metric): Line => ({ title, id, metric });

const LINES: readonly Line[] = [
  line('lock cycles per second', 'lock-64', 'perSecond'),
  line('small appends per second', 'append-64', 'perSecond'),
  line('small reads per second', 'read-64', 'perSecond'),
  line('large appends in MB/s', 'append-64k', 'megabytesPerSecond'),
  line('large reads in MB/s', 'scan-64k', 'megabytesPerSecond'),
  line('failover of an idle cluster, in ms', 'failover-idle', 'outageMs'),
  line("idle leader's CPU, in % of a core", 'idle', 'leaderPercent'),
  line('the same with ten lock holders', 'idle-holders', 'leaderPercent'),
  line("a server's private memory after load, in MiB", 'memory-rested', 'privateMebibytes'),
  line('its resident memory, in MiB', 'memory-rested', 'residentMebibytes'),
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

/** Returns null if the results lack one of bramble's or etcd's figures. */
export function summaryOf(results: Results): string | null {
  const { machine, network, versions } = results;
  const others: SystemName[] = hasNats(results) ? ['etcd', 'NATS'] : ['etcd'];
  const cells = (line: Line): number[] =>
    ['bramble' as const, ...others].map((name) => figure(results, name, line));
  if (!LINES.every((line) => cells(line).slice(0, 2).every(Number.isFinite))) return null;
  const cell = (value: number): string => (Number.isFinite(value) ? formatNumber(value) : '–');
  const heads = others.map((name) => `${name} ${name === 'NATS' ? versions.nats : versions.etcd}`);
  const path = network === 'bridge' ? 'with Ethernet-sized packets' : 'over loopback';
  const caveat = hasNats(results) ? " NATS's reads may be stale, and its locks have no queue." : '';
  return [
    `${SUMMARY_START}(docs/internals/benchmarks.md) ran three servers of each system on one machine with ${machine.cores} cores, ${path}, and synced every write.`,
    [
      `| measurement | bramble | ${heads.join(' | ')} |`,
      `|---|--:|${'--:|'.repeat(others.length)}`,
      ...LINES.map((line) => `| ${line.title} | ${cells(line).map(cell).join(' | ')} |`),
    ].join('\n'),
    `The first three rows have 64 clients.${caveat}`,
    ...nodeNeeds(results),
  ].join('\n\n');
}
