/** Draws the situation that a number stands for. A value that a list repeats is drawn more often. */

import { Prng } from '../../core/base/prng.ts';
import type { BatchSituation, Incident } from './batch.ts';
import type { CallSituation, Load } from './calls.ts';
import type { Change } from './changes.ts';
import type { ReaderSituation } from './readers.ts';

export type Situation = CallSituation | BatchSituation | ReaderSituation;

/** Tests rely on the situations of the lower numbers, so those draw no idle readers. */
export const FIRST_NUMBER_WITH_READERS = 1_101;

/** A healthy batch has about this much work for each worker at most. */
const WORK_MS_MAX = 100_000;
/** The approximate size of a small read on a link, in each direction. */
const READ_BYTES = 60;

/** Draws up to `count` items of different types, because the end of one would also end the other of its type. */
function drawSome<T extends { readonly type: string }>(count: number, draw: () => T): T[] {
  return [...new Map(Array.from({ length: count }, draw).map((item) => [item.type, item])).values()];
}

function drawLoad(prng: Prng): Load {
  if (prng.chance(0.1)) return { type: 'fixed-rate', clients: prng.pick([1, 10, 30]) };
  // Healthy servers carry this rate, and slow ones do not.
  if (prng.chance(0.05))
    return { type: 'steady', call: 'read', clients: prng.pick([3, 20]), perSecond: 550, timeoutMs: 10_000 };
  if (prng.chance(0.2))
    return { type: prng.pick(['holders', 'lock-cycles', 'parallel-reads', 'watchers', 'bulk'] as const) };
  const call = prng.pick([
    'read',
    'read',
    'read',
    'stale-read',
    'write',
    'large-write',
    'lock-cycle',
  ] as const);
  const rates = call.endsWith('read') ? [5, 20, 20, 50, 100] : call === 'large-write' ? [2] : [5, 20, 40];
  return {
    type: 'steady',
    call,
    clients: 1,
    perSecond: prng.pick(rates),
    timeoutMs: prng.pick([2_000, 10_000]),
  };
}

/** `servers` is the size of the cluster. */
function drawChange(prng: Prng, servers: number): Change {
  const atMs = 100 * prng.between(3, 25);
  const forMs = 100 * prng.between(5, 30);
  const period = prng.chance(0.6) ? { atMs } : { atMs, forMs };
  const of = servers === 1 || prng.chance(0.7) ? 'clients' : 'servers';
  const roundTripMs = prng.pick([60, 120, 200, 300, 500]);
  const shape = prng.pick(['step', 'ramp', 'wave'] as const);
  if (prng.chance(0.35)) return { type: 'delay', of, roundTripMs, shape, ...period };
  const changes: Change[] = [
    { type: 'loss', of, fraction: prng.pick([0.05, 0.2, 0.3]), ...period },
    { type: 'loss', of, fraction: 1, atMs, forMs: forMs / 2 },
    { type: 'low-rate', of, bytesPerMs: prng.pick([125, 250, 1_250]), ...period },
    { type: 'slow-servers', datagramMs: prng.pick([1, 2]), ...period },
    { type: 'leader-off', atMs, forMs },
  ];
  if (servers === 1) return prng.pick(changes);
  const name = prng.pick([
    'dead-leader',
    'dead-follower',
    'stalling-disks',
    'full-disks',
    'stall-with-node-off',
  ] as const);
  return prng.pick<Change>([
    ...changes,
    { type: 'near-follower-off', roundTripMs, ...period },
    { type: 'fault', name, atMs },
  ]);
}

function drawIncident(prng: Prng, workMs: number): Incident {
  const atMs = Math.round(workMs * prng.pick([0.1, 0.25, 0.5]));
  const forMs = prng.pick([2_000, 8_000, 20_000, 40_000]);
  return prng.pick<Incident>([
    { type: 'broken-worker', atMs: prng.pick([0, atMs, atMs]) },
    { type: 'broken-worker', atMs, forMs },
    { type: 'outage', atMs: prng.pick([0, atMs]), forMs },
    { type: 'outage', atMs, forMs },
    { type: 'killed-worker', atMs, forMs },
    { type: 'deleted-log', atMs },
  ]);
}

function drawBatch(prng: Prng): BatchSituation {
  const workers = {
    count: prng.pick([1, 2, 3, 3]),
    concurrency: prng.pick([1, 1, 1, 4]),
    attempts: prng.pick([1, 2, 3, 3, 3, 3, 5]),
    retryDelayMs: prng.pick([0, 200, 1_000, 1_000, 1_000, 5_000]),
  };
  const slots = workers.count * workers.concurrency;
  const ms = prng.pick([20, 300, 2_000, 10_000, 20_000]);
  const count = Math.min(prng.pick([10, 20, 40, 80]), Math.floor((slots * WORK_MS_MAX) / ms));
  const bad = Math.ceil(count * prng.pick([0, 0, 0, 0, 0.05, 0.05, 0.3, 1]));
  return {
    type: 'batch',
    jobs: { count, ms, slow: prng.pick([0, 0, 0, 2]), bad },
    workers,
    incidents: drawSome(prng.pick([0, 1, 1, 1, 1, 2]), () => drawIncident(prng, (count * ms) / slots)),
    changes: prng.chance(0.25) ? [drawChange(prng, 1)] : [],
  };
}

/** The clients' link becomes slightly or far too slow for their reads. A short queue then drops datagrams. */
function drawBandwidthDrop(prng: Prng): CallSituation {
  const perSecond = prng.pick([100, 200]);
  const bytesPerMs = (perSecond * READ_BYTES * prng.pick([40, 60, 80, 100])) / 100 / 1_000;
  const queueMs = prng.pick([150, 200, 400, 2_000]);
  const atMs = 100 * prng.between(10, 20);
  const period = prng.chance(0.6) ? { atMs } : { atMs, forMs: 3_000 };
  return {
    type: 'calls',
    load: { type: 'steady', call: 'read', clients: prng.pick([1, 1, 5, 30]), perSecond, timeoutMs: 10_000 },
    changes: [{ type: 'low-rate', of: 'clients', bytesPerMs, queueMs, ...period }],
  };
}

function drawReaders(prng: Prng): ReaderSituation {
  const failovers = {
    how: prng.pick(['stop', 'kill'] as const),
    count: prng.pick([1, 2, 3, 3, 5]),
    atMs: 100 * prng.between(5, 100),
    gapMs: prng.pick([2_000, 5_000, 8_000, 9_500]),
  };
  return {
    type: 'readers',
    timeoutMs: prng.pick([2_000, 10_000]),
    failovers,
    changes: prng.chance(0.4) ? [drawChange(prng, 1)] : [],
  };
}

export function drawSituation(number: number): Situation {
  const prng = new Prng(number);
  const situation = drawBusy(prng);
  return number >= FIRST_NUMBER_WITH_READERS && prng.chance(0.1) ? drawReaders(prng) : situation;
}

function drawBusy(prng: Prng): CallSituation | BatchSituation {
  if (prng.chance(0.4)) return drawBatch(prng);
  const load = drawLoad(prng);
  const changes = drawSome(prng.pick([1, 1, 2]), () => drawChange(prng, 3));
  return prng.chance(0.1) ? drawBandwidthDrop(prng) : { type: 'calls', load, changes };
}

function partsOf(situation: Situation): readonly Record<'type', string>[] {
  if (situation.type === 'calls') return [situation.load];
  const parts =
    situation.type === 'readers'
      ? [
          { type: 'idle', timeoutMs: situation.timeoutMs },
          { type: 'failovers', ...situation.failovers },
        ]
      : [
          { type: 'jobs', ...situation.jobs },
          { type: 'workers', ...situation.workers },
          ...situation.incidents,
        ];
  return parts;
}

/** For example: `calls: holders; loss of=clients fraction=0.2 atMs=900`. */
export function describeSituation(situation: Situation): string {
  const phrases = [...partsOf(situation), ...situation.changes].map(({ type, ...fields }) =>
    [type, ...Object.entries(fields).map((field) => field.join('='))].join(' '),
  );
  return `${situation.type}: ${phrases.join('; ')}`;
}
