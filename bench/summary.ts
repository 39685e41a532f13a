// The README's summary of a run: a short table, where bramble leads and trails, and what a node needs.

import { formatNumber } from './format.ts';
import { type Metric, median, type Results, type SystemName } from './results.ts';
import { hasNats, valuesOf } from './table.ts';

export const SUMMARY_START = 'These [benchmarks]';

/** Figures that differ by less than this factor count as level, because rounds vary that much. */
const LEVEL_FACTOR = 1.15;

interface Line {
  readonly topic: string;
  /** Completes the topic in the table. */
  readonly unit: string;
  readonly id: string;
  readonly metric: Metric;
  readonly better: 'higher' | 'lower';
}

const rate = (topic: string, unit: string, id: string, metric: Metric): Line => ({
  topic,
  unit,
  id,
  metric,
  better: 'higher',
});
const cost = (...args: Parameters<typeof rate>): Line => ({ ...rate(...args), better: 'lower' });

const LINES: readonly Line[] = [
  rate('lock cycles', 'per second, 64 clients', 'lock-64', 'perSecond'),
  rate('small appends', 'per second, 64 clients', 'append-64', 'perSecond'),
  rate('small reads', 'per second, 64 clients', 'read-64', 'perSecond'),
  rate('large appends', 'in MB/s', 'append-64k', 'megabytesPerSecond'),
  rate('large reads', 'in MB/s', 'scan-64k', 'megabytesPerSecond'),
  cost('failover time', 'of an idle cluster, in ms', 'failover-idle', 'outageMs'),
  cost('idle CPU', 'of the leader, in % of a core', 'idle', 'leaderPercent'),
  cost('CPU with ten lock holders', 'in % of a core', 'idle-holders', 'leaderPercent'),
  cost('memory', 'of the largest server after load, in MiB', 'memory-rested', 'privateMebibytes'),
];

const LIST = new Intl.ListFormat('en-GB');

/** NaN if the run did not measure it. */
function figure({ rows }: Results, name: SystemName, { id, metric }: Pick<Line, 'id' | 'metric'>): number {
  const row = rows.find((each) => each.id === id);
  return median(valuesOf(row, name, metric));
}

function verdict(results: Results, other: SystemName): string {
  const advantage = (line: Line): number =>
    (figure(results, 'bramble', line) / figure(results, other, line)) ** (line.better === 'higher' ? 1 : -1);
  const sentence = (verb: string, applies: (factor: number) => boolean): string[] => {
    const topics = LINES.filter((line) => applies(advantage(line))).map(({ topic }) => topic);
    return topics.length === 0 ? [] : [`${verb} in ${LIST.format(topics)}.`];
  };
  const sentences = [
    ...sentence('leads', (factor) => factor > LEVEL_FACTOR),
    ...sentence('is level', (factor) => factor <= LEVEL_FACTOR && factor >= 1 / LEVEL_FACTOR),
    ...sentence('trails', (factor) => factor < 1 / LEVEL_FACTOR),
  ];
  return `- Against ${other}, bramble ${sentences.join(' It ')}`;
}

function nodeNeeds(results: Results): string[] {
  const [percent, mebibytes] = (['nodePercent', 'privateMebibytes'] as const).map((metric) =>
    figure(results, 'bramble', { id: 'idle-node', metric }),
  ) as [number, number];
  if (!Number.isFinite(percent + mebibytes)) return [];
  return [
    `- An idle node with server, agent, gateway and a virtual address used ${formatNumber(percent)} % of a core and ${formatNumber(mebibytes)} MiB. [Allow more for load](HARDWARE.md), and expect a Pi's core to be several times slower.`,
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
    `${SUMMARY_START}(docs/internals/benchmarks.md) ran three servers of each system on one machine with ${machine.cores} cores, ${path}, and synced every write.${caveat} [\`bramble bench\`](docs/operations/benchmark.md) measures your own cluster.`,
    [
      `| measurement | bramble | ${heads.join(' | ')} |`,
      `|---|--:|${'--:|'.repeat(others.length)}`,
      ...LINES.map((line) => `| ${line.topic} ${line.unit} | ${cells(line).map(cell).join(' | ')} |`),
    ].join('\n'),
    [...others.map((name) => verdict(results, name)), ...nodeNeeds(results)].join('\n'),
  ].join('\n\n');
}
