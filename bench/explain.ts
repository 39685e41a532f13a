// Generates explanations of unmet goals and of knees in scaling curves, using only the measurements.

import type { Verdict } from './goals.ts';
import { number, quantity } from './report.ts';
import { type Curve, type Figures, figure, type Metric, type Profile, type Results } from './results.ts';
import { SLOW_SYNC_MS } from './works.ts';

/** A suggested optimization for each significant category of CPU time. */
const OPTIMIZATIONS: Readonly<Record<string, string>> = {
  'garbage collection':
    'fewer objects for each request, since large buffers no longer wait for the collector',
  'sealing and opening': 'more messages for each seal, since the call costs more than the bytes',
  sockets: 'several datagrams for each system call, which Node does not offer: a small native addon',
  'native code (system calls, thread pool)':
    'fewer and larger writes and datagrams, since each is a system call',
  'datagrams and fragments': 'larger datagrams where the path takes them, so that there are fewer fragments',
  'encoding and decoding': 'entries that are encoded once, for disk and followers alike',
  files: 'a thread of its own for the log, so that no write goes through the pool',
};

const percent = (part: number): string => `${Math.round(part * 100)} %`;

/** Cores that servers and clients together kept busy. */
function busyCores({ figures }: Figures): number {
  const micro = (figures.serverMicroseconds?.median ?? 0) + (figures.clientMicroseconds?.median ?? 0);
  return ((figures.perSecond?.median ?? 0) * micro) / 1e6;
}

function costs(figures: Figures): string {
  const formatMetric = (metric: Metric): string => number(figures.figures[metric]?.median ?? 0);
  return `${formatMetric('leaderMicroseconds')} µs at the leader, ${formatMetric('followerMicroseconds')} µs at each follower, ${formatMetric('clientMicroseconds')} µs at the client`;
}

function profileText({ parts }: Profile): string {
  const largest = parts.slice(0, 4).map(({ name, part }) => `${name} ${percent(part)}`);
  return `The leader's time goes to ${largest.join(', ')}.`;
}

/** For sequential workloads: the round trips and synced writes that each operation waits for. */
const WAITS: Readonly<Record<string, { readonly trips: number; readonly writes: number }>> = {
  'append-1': { trips: 2, writes: 1 },
  // A release is one round trip, and shares the write of the next acquire.
  'lock-1': { trips: 3, writes: 1 },
  // The entry that releases a lock also grants it to the next waiter.
  'lock-shared': { trips: 2, writes: 1 },
};

const FASTER_CHAIN =
  'fewer turns of the loop between datagram, write and answer, since each waits for the one before';

/**
 * Describes the minimum latency of an operation for any program that uses Node's sockets and ciphers on this machine.
 */
function waitText(results: Results, row: string, theirs: number | null): string {
  const waits = WAITS[row];
  const perSecond = figure(results, row, 'bramble', 'perSecond')?.median;
  const echoes = figure(results, 'echo', 'sealed, one on the way', 'perSecond')?.median;
  const sync = figure(results, 'disk', '100 B each', 'p50Ms')?.median;
  if (!waits || !perSecond || echoes === undefined || sync === undefined) return '';
  const { trips, writes } = waits;
  const minimumMs = trips * (1_000 / echoes) + writes * sync;
  const max =
    theirs === null ? '' : `; they alone allow ${number(1_000 / minimumMs / theirs)} times etcd's rate`;
  return (
    `One takes ${number(1_000 / perSecond)} ms, one after the other. Of these ${number(minimumMs)} ms are the least that ${trips} round trips ` +
    `(${number(1_000 / echoes)} ms each) and ${writes === 1 ? 'a synced write' : `${writes} synced writes`} (${number(sync)} ms) take here${max}. `
  );
}

/** The workloads on a slow disk in which each cycle waits for a sync of its own. */
const ONE_SYNC_EACH = ['lock-1-slow', 'lock-shared-slow'];

function syncBoundText(row: string, theirs: number | null): string {
  if (!ONE_SYNC_EACH.includes(row) || theirs === null) return '';
  const max = 1_000 / SLOW_SYNC_MS;
  return `Each cycle waits for one sync. Even if all else took no time, that allows ${number(max)} cycles a second: ${number(max / theirs)} times etcd's rate here. `;
}

/** Explains an unmet goal with the CPU cost, the profile and a suggested optimization. */
export function explainUnmetGoal(results: Results, { goal, theirs: theirFigure }: Verdict): string {
  const [row, system] = goal.ours;
  const systems = results.rows.find(({ id }) => id === row)?.systems ?? [];
  const ours = systems.find((entry) => entry.system === system);
  const theirs = systems.find((entry) => entry.system === goal.theirs?.[1]);
  let text = '';
  if (ours?.figures.serverMicroseconds !== undefined) {
    const { cores } = results.machine;
    text += `One operation costs ${costs(ours)}`;
    if (theirs?.figures.serverMicroseconds !== undefined) text += ` (etcd: ${costs(theirs)})`;
    const busy = busyCores(ours);
    text += `; ${number(busy)} of ${cores} cores are busy`;
    text +=
      busy > 0.85 * cores ? ', so the processor is the limit. ' : ', so part of the time is spent waiting. ';
  }
  text += waitText(results, row, theirFigure) + syncBoundText(row, theirFigure);
  const fresh = figure(results, 'memory-fresh', 'bramble', 'residentMebibytes')?.median;
  const own = figure(results, 'memory-fresh', 'bramble', 'ownMebibytes')?.median;
  if (goal.ours[2] === 'residentMebibytes' && fresh !== undefined && own !== undefined) {
    text += `A server that has just started has ${number(fresh)} MiB. ${number(own)} of them are its own; the rest are pages of the program's file, which it shares with the agent. `;
  }
  const profile = results.profiles.find(({ id, role }) => id === goal.profile && role === 'leader');
  if (profile !== undefined) text += `${profileText(profile)} `;
  const waits = WAITS[row] === undefined ? undefined : FASTER_CHAIN;
  const next =
    goal.next ?? waits ?? OPTIMIZATIONS[profile?.parts.find(({ name }) => name in OPTIMIZATIONS)?.name ?? ''];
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
  if (first === undefined || last === undefined || first === last) return 'Too few points to tell.';
  const at = (x: number): string => quantity(x, unit);
  const cpuMicroseconds = ({ figures }: Figures): number =>
    (figures.serverMicroseconds?.median ?? 0) + (figures.clientMicroseconds?.median ?? 0);
  if (id === 'grow-clients') {
    const max = Math.max(...samples.map(({ rate }) => rate));
    const knee = samples.find(({ rate }) => rate >= 0.8 * max) ?? last;
    const shared = knee.figures.figures.perDatagram?.median ?? 1;
    const cost = `an operation costs ${number(cpuMicroseconds(first.figures))} µs of CPU with ${at(first.x)} and ${number(cpuMicroseconds(knee.figures))} with ${at(knee.x)}, since ${number(shared)} of them share a datagram, and the writes are fewer too`;
    const busy = `${number(busyCores(knee.figures))} of ${cores} cores are busy`;
    return `It bends at ${at(knee.x)}, where four fifths of the highest rate are reached and ${busy}; ${cost}.`;
  }
  const change = (from: number, to: number): string => `${number(from)} to ${number(to)}`;
  const kneeIndex = samples.findIndex(
    ({ rate }, index) => index > 0 && rate < (1 - KNEE_THRESHOLD) * (samples[index - 1]?.rate ?? 0),
  );
  const kneePoint = samples[kneeIndex];
  const before = samples[kneeIndex - 1];
  if (kneePoint === undefined || before === undefined) {
    return `It does not bend: from ${at(first.x)} to ${at(last.x)} the rate goes from ${change(first.rate, last.rate)} a second, with no step of more than a fifth downwards.`;
  }
  const [costBefore, costAfter] = [cpuMicroseconds(before.figures), cpuMicroseconds(kneePoint.figures)];
  const reason =
    costAfter > (1 + KNEE_THRESHOLD) * costBefore
      ? `an operation costs more CPU there, ${change(costBefore, costAfter)} µs`
      : `an operation costs no more CPU there (${change(costBefore, costAfter)} µs), so it waits: for the disk, or for what is written behind the answers`;
  return `It bends at ${at(kneePoint.x)}, from ${change(before.rate, kneePoint.rate)} a second: ${reason}.`;
}
