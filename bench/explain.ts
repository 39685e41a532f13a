// Generates explanations of unmet goals and of knees in scaling curves, using only the measurements.

import type { GoalResult } from './goals.ts';
import { formatNumber, formatQuantity } from './report.ts';
import { type Curve, type Figures, findMetric, type Metric, type Profile, type Results } from './results.ts';
import { SLOW_SYNC_MS } from './works.ts';

/** A suggested optimization for each significant category of CPU time. */
const OPTIMIZATIONS: Readonly<Record<string, string>> = {
  'garbage collection': 'allocate fewer objects per request',
  'encrypt more messages per cipher call, because the per-call overhead exceeds the per-byte cost':
    'more messages for each seal, since the call costs more than the bytes',
  sockets: 'send several datagrams per system call, which needs a native addon because Node has no such API',
  'native code (system calls, thread pool)':
    'use fewer and larger writes and datagrams, because each one is a system call',
  'use larger datagrams where the path MTU allows, to reduce fragmentation':
    'larger datagrams where the path takes them, so that there are fewer fragments',
  'encode each entry once, for both the disk and the followers':
    'entries that are encoded once, for disk and followers alike',
  files: 'write the WAL from a dedicated thread instead of the thread pool',
};

const percent = (fraction: number): string => `${Math.round(fraction * 100)} %`;

/** The average number of cores that the servers and clients used together. */
function busyCores({ figures }: Figures): number {
  const cpuMicroseconds =
    (figures.serverMicroseconds?.median ?? 0) + (figures.clientMicroseconds?.median ?? 0);
  return ((figures.perSecond?.median ?? 0) * cpuMicroseconds) / 1e6;
}

function cpuCostText(figures: Figures): string {
  const formatMetric = (metric: Metric): string => formatNumber(figures.figures[metric]?.median ?? 0);
  return `${formatMetric('leaderMicroseconds')} µs at the leader, ${formatMetric('followerMicroseconds')} µs at each follower, ${formatMetric('clientMicroseconds')} µs at the client`;
}

function profileText({ parts }: Profile): string {
  const largest = parts.slice(0, 4).map(({ name, part: fraction }) => `${name} ${percent(fraction)}`);
  return `The leader's time goes to ${largest.join(', ')}.`;
}

/** For sequential workloads: the round trips and synced writes that each operation waits for. */
const SEQUENTIAL_WAITS: Readonly<Record<string, { readonly roundTrips: number; readonly writes: number }>> = {
  'append-1': { roundTrips: 2, writes: 1 },
  // A release is one round trip, and shares the write of the next acquire.
  'lock-1': { roundTrips: 3, writes: 1 },
  // The entry that releases a lock also grants it to the next waiter.
  'lock-shared': { roundTrips: 2, writes: 1 },
};

const LATENCY_OPTIMIZATION =
  'reduce the event loop iterations between the request, the disk write and the response, which run in sequence';

/**
 * Describes the minimum latency of an operation for any program that uses Node's sockets and ciphers on this machine.
 */
function latencyFloorText(results: Results, row: string, theirs: number | null): string {
  const waits = SEQUENTIAL_WAITS[row];
  const perSecond = findMetric(results, row, 'bramble', 'perSecond')?.median;
  const echoesPerSecond = findMetric(results, 'echo', 'sealed, one on the way', 'perSecond')?.median;
  const syncMs = findMetric(results, 'disk', '100 B each', 'p50Ms')?.median;
  if (!waits || !perSecond || echoesPerSecond === undefined || syncMs === undefined) return '';
  const { roundTrips, writes } = waits;
  const minimumMs = roundTrips * (1_000 / echoesPerSecond) + writes * syncMs;
  const max =
    theirs === null
      ? ''
      : `; that limits the throughput to ${formatNumber(1_000 / minimumMs / theirs)} times etcd's rate`;
  return (
    `Each sequential operation takes ${formatNumber(1_000 / perSecond)} ms. At least ${formatNumber(minimumMs)} ms of that go to ${roundTrips} round trips ` +
    `(${formatNumber(1_000 / echoesPerSecond)} ms each) and ${writes === 1 ? 'a synced write' : `${writes} synced writes`} (${formatNumber(syncMs)} ms) on this machine${max}. `
  );
}

/** The workloads on a slow disk in which each cycle waits for a sync of its own. */
const SYNC_BOUND_WORKLOADS = ['lock-1-slow', 'lock-shared-slow'];

function syncBoundText(row: string, theirs: number | null): string {
  if (!SYNC_BOUND_WORKLOADS.includes(row) || theirs === null) return '';
  const max = 1_000 / SLOW_SYNC_MS;
  return `Each cycle waits for one fsync. That alone limits the throughput to ${formatNumber(max)} cycles per second, which is ${formatNumber(max / theirs)} times etcd's rate in this run. `;
}

/** Explains an unmet goal with the CPU cost, the profile and a suggested optimization. */
export function explainUnmetGoal(results: Results, { goal, theirs: theirFigure }: GoalResult): string {
  const [row, system] = goal.ours;
  const systems = results.rows.find(({ id }) => id === row)?.systems ?? [];
  const ours = systems.find((entry) => entry.system === system);
  const theirs = systems.find((entry) => entry.system === goal.theirs?.[1]);
  let text = '';
  if (ours?.figures.serverMicroseconds !== undefined) {
    const { cores } = results.machine;
    text += `One operation costs ${cpuCostText(ours)}`;
    if (theirs?.figures.serverMicroseconds !== undefined) text += ` (etcd: ${cpuCostText(theirs)})`;
    const busy = busyCores(ours);
    text += `; ${formatNumber(busy)} of ${cores} cores are busy`;
    text +=
      busy > 0.85 * cores ? ', so the workload is CPU-bound. ' : ', so part of the time is spent waiting. ';
  }
  text += latencyFloorText(results, row, theirFigure) + syncBoundText(row, theirFigure);
  const freshMebibytes = findMetric(results, 'memory-fresh', 'bramble', 'residentMebibytes')?.median;
  const anonymousMebibytes = findMetric(results, 'memory-fresh', 'bramble', 'ownMebibytes')?.median;
  if (
    goal.ours[2] === 'residentMebibytes' &&
    freshMebibytes !== undefined &&
    anonymousMebibytes !== undefined
  ) {
    text += `A newly started server uses ${formatNumber(freshMebibytes)} MiB, of which ${formatNumber(anonymousMebibytes)} MiB are anonymous memory. The rest are pages of the executable, which it shares with the agent. `;
  }
  const profile = results.profiles.find(({ id, role }) => id === goal.profile && role === 'leader');
  if (profile !== undefined) text += `${profileText(profile)} `;
  const waits = SEQUENTIAL_WAITS[row] === undefined ? undefined : LATENCY_OPTIMIZATION;
  const next =
    goal.suggestion ??
    waits ??
    OPTIMIZATIONS[profile?.parts.find(({ name }) => name in OPTIMIZATIONS)?.name ?? ''];
  return `${text}${next === undefined ? '' : `Next: ${next}.`}`.trim();
}

/** A curve has a knee where a value changes by more than this fraction between two points. */
const KNEE_THRESHOLD = 0.2;

/** Describes the knee of a throughput curve and its likely cause. */
export function describeKnee({ id, points, unit }: Curve, cores: number): string {
  const [system] = points[0]?.systems.map((entry) => entry.system) ?? [];
  const samples = points.flatMap(({ x, systems }) => {
    const figures = systems.find((entry) => entry.system === system);
    return figures === undefined ? [] : [{ x, figures, rate: figures.figures.perSecond?.median ?? 0 }];
  });
  const [first, last] = [samples[0], samples.at(-1)];
  if (first === undefined || last === undefined || first === last)
    return 'The curve has too few points to locate a knee.';
  const formatX = (x: number): string => formatQuantity(x, unit);
  const cpuMicroseconds = ({ figures }: Figures): number =>
    (figures.serverMicroseconds?.median ?? 0) + (figures.clientMicroseconds?.median ?? 0);
  if (id === 'grow-clients') {
    const max = Math.max(...samples.map(({ rate }) => rate));
    const knee = samples.find(({ rate }) => rate >= 0.8 * max) ?? last;
    const requestsPerDatagram = knee.figures.figures.perDatagram?.median ?? 1;
    const cost = `an operation costs ${formatNumber(cpuMicroseconds(first.figures))} µs of CPU with ${formatX(first.x)} and ${formatNumber(cpuMicroseconds(knee.figures))} with ${formatX(knee.x)}, because ${formatNumber(requestsPerDatagram)} requests share a datagram and disk writes are batched`;
    const busy = `${formatNumber(busyCores(knee.figures))} of ${cores} cores are busy`;
    return `The knee is at ${formatX(knee.x)}, where the throughput reaches 80 % of its maximum and ${busy}; ${cost}.`;
  }
  const formatChange = (from: number, to: number): string => `${formatNumber(from)} to ${formatNumber(to)}`;
  const kneeIndex = samples.findIndex(
    ({ rate }, index) => index > 0 && rate < (1 - KNEE_THRESHOLD) * (samples[index - 1]?.rate ?? 0),
  );
  const kneePoint = samples[kneeIndex];
  const before = samples[kneeIndex - 1];
  if (kneePoint === undefined || before === undefined) {
    return `The curve has no knee: from ${formatX(first.x)} to ${formatX(last.x)} the throughput goes from ${formatChange(first.rate, last.rate)} per second, and never drops by more than 20 % between two points.`;
  }
  const [costBefore, costAfter] = [cpuMicroseconds(before.figures), cpuMicroseconds(kneePoint.figures)];
  const reason =
    costAfter > (1 + KNEE_THRESHOLD) * costBefore
      ? `an operation costs more CPU there, ${formatChange(costBefore, costAfter)} µs`
      : `an operation costs no more CPU there (${formatChange(costBefore, costAfter)} µs), so it waits for the disk or for background writes`;
  return `The knee is at ${formatX(kneePoint.x)}, where the throughput drops from ${formatChange(before.rate, kneePoint.rate)} per second: ${reason}.`;
}
