/**
 * The known costs: the causes for which today's code may be worse than a release, each with its limits. A lost lock, a
 * failed call, a parked good job, or a wait that both doubles and grows by a second must be fixed instead, unless a
 * deliberate rule causes it.
 */

import { type Finding, type Measure, worseBy } from '../grid/comparison.ts';
import { type BatchSituation, SLOW_JOB_MS } from './batch.ts';
import type { CallSituation } from './calls.ts';
import type { Change } from './changes.ts';
import type { Situation } from './situations.ts';

/** For each measure, the worst mean that is accepted, given the release's. */
type Limits = Partial<Record<Measure, (released: number) => number>>;

interface Cost<Of extends Situation> {
  readonly cause: string;
  /** The releases that are better. */
  readonly releases: readonly string[];
  /** Whether the cause can act in a situation. */
  readonly appliesTo: (situation: Of) => boolean;
  readonly limitsIn: (situation: Of) => Limits;
}

const plus = (amount: number) => (released: number) => released + amount;
const times = (factor: number) => (released: number) => released * factor;
const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

// --- calls -----------------------------------------------------------------------------------------------------------

const has = ({ changes }: Situation, ...types: Change['type'][]): boolean =>
  changes.some(({ type }) => types.includes(type));
const roundTripOf = ({ changes }: Situation): number =>
  sum(changes.map((change) => ('roundTripMs' in change ? change.roundTripMs : 0)));
const waitsUpTo = (limit: (releasedMs: number) => number): Limits => ({
  loadWaitMs: limit,
  writeWaitMs: limit,
});
/** A wait may double or grow by a second, but not both. */
const moderately = (releasedMs: number): number => Math.max(2 * releasedMs, releasedMs + 1_000);
const isHeavy = ({ load }: CallSituation): boolean =>
  load.type === 'steady' ? load.clients > 1 : load.type === 'fixed-rate' || load.type === 'parallel-reads';

const CALL_COSTS: readonly Cost<CallSituation>[] = [
  {
    cause:
      'A new delay looks like a dead leader or a queue, so a few calls first go to a follower or wait for the window.',
    releases: ['0.12.0'],
    appliesTo: (situation) => roundTripOf(situation) > 0,
    limitsIn: (situation) => waitsUpTo(plus(Math.min(1_000, 3 * roundTripOf(situation)))),
  },
  {
    cause: 'Only the oldest request is retransmitted, because the others may be in a queue behind it.',
    releases: ['0.12.0'],
    appliesTo: (situation) => has(situation, 'loss'),
    limitsIn: () => waitsUpTo(moderately),
  },
  {
    cause: 'Large writes are retransmitted more slowly under heavy loss, to prevent duplicates.',
    releases: ['0.12.0'],
    appliesTo: ({ load, changes }) =>
      (load.type === 'bulk' || (load.type === 'steady' && load.call === 'large-write')) &&
      changes.some((change) => change.type === 'loss' && change.fraction >= 0.2 && change.fraction < 1),
    limitsIn: () => ({ loadWaitMs: times(3), callsPerSecond: times(1 / 2) }),
  },
  {
    cause:
      'A new delay with early or heavy loss looks like an overflowing queue, so the window closes to protect the renewals, as in 0.13.0.',
    releases: ['0.12.0'],
    appliesTo: (situation) =>
      roundTripOf(situation) > 0 &&
      situation.changes.some(
        (change) => change.type === 'loss' && change.of === 'clients' && change.fraction < 1,
      ),
    limitsIn: () => ({ loadWaitMs: plus(3_000) }),
  },
  {
    cause:
      'A delay that builds up to half a second could be the client’s own queue, so it tries a smaller window twice.',
    releases: ['0.12.0'],
    appliesTo: (situation) =>
      roundTripOf(situation) >= 500 &&
      situation.changes.some((change) => 'shape' in change && change.shape === 'ramp'),
    limitsIn: (situation) => ({ loadWaitMs: plus(3 * roundTripOf(situation)) }),
  },
  {
    cause:
      'When the server of stale reads fails, only the oldest read tries the others, which takes long on a slow link.',
    releases: ['0.12.0'],
    appliesTo: (situation) => {
      const { load } = situation;
      return (
        load.type === 'steady' &&
        load.call === 'stale-read' &&
        has(situation, 'delay') &&
        has(situation, 'leader-off', 'near-follower-off', 'fault')
      );
    },
    limitsIn: () => ({ loadWaitMs: moderately, callsPerSecond: times(0.4) }),
  },
  {
    cause:
      'Clients that overload their link hold calls back, so those wait longer and fewer complete while its queue builds up.',
    releases: ['0.12.0'],
    appliesTo: (situation) =>
      isHeavy(situation) &&
      situation.changes.some((change) => change.type === 'low-rate' && change.of === 'clients'),
    limitsIn: () => ({ callsPerSecond: times(0.7), loadWaitMs: times(1.5) }),
  },
  {
    cause:
      'An overloaded leader whose disk stalls hands over, as it should. In 0.12.0 it stays, and the locks are lost.',
    releases: ['0.12.0'],
    appliesTo: (situation) =>
      isHeavy(situation) &&
      situation.changes.some((change) => 'name' in change && change.name === 'stalling-disks'),
    limitsIn: () => ({ elections: plus(1.2) }),
  },
  {
    cause:
      'A dropout between the servers that outlasts the election timeout costs an election, as in 0.13.0.',
    releases: ['0.12.0'],
    appliesTo: (situation) =>
      isHeavy(situation) &&
      situation.changes.some(
        (change) => change.type === 'loss' && change.of === 'servers' && change.fraction === 1,
      ),
    limitsIn: () => ({ elections: plus(1.2) }),
  },
];

// --- batches ---------------------------------------------------------------------------------------------------------

/** The failed first attempts after which a queue, or a worker that has succeeded before, slows down. */
const FAILURES_AT_FULL_SPEED = 20;

const slotsOf = ({ workers }: BatchSituation): number => workers.count * workers.concurrency;
const longestJobOf = ({ jobs }: BatchSituation): number => 1.5 * jobs.ms + (jobs.slow > 0 ? SLOW_JOB_MS : 0);
const canThrottle = ({ workers }: BatchSituation): boolean =>
  workers.attempts > 1 && workers.retryDelayMs > 0;
/** A throttled batch may last into a delay that the release has escaped. An attempt takes about four round trips. */
const throttledJobOf = (situation: BatchSituation): number =>
  1_200 + 4 * situation.workers.attempts * roundTripOf(situation);
const endsLaterBy = (ms: number): Limits => ({ goodJobsMs: plus(ms), batchMs: plus(ms) });

const failuresOf = ({ incidents }: BatchSituation) =>
  incidents.filter(({ type }) => type === 'outage' || type === 'broken-worker');

/** For how many seconds no worker may be able to complete a job. */
function outageSecondsOf(situation: BatchSituation): number {
  const killed = situation.incidents.filter(({ type }) => type === 'killed-worker').length;
  const total = failuresOf(situation).filter(
    ({ type }) => type === 'outage' || situation.workers.count - killed <= 1,
  );
  return sum(total.map(({ forMs = Infinity }) => forMs / 1_000));
}

/** The time of a healthy batch if one of several workers is missing. */
function workOf(situation: BatchSituation): number {
  const { jobs, workers } = situation;
  return (
    (jobs.count * jobs.ms) / (Math.max(1, workers.count - 1) * workers.concurrency) + longestJobOf(situation)
  );
}

const BATCH_COSTS: readonly Cost<BatchSituation>[] = [
  {
    cause: 'After 20 failed first attempts, a queue starts one job per second, even if the jobs are bad.',
    releases: ['0.12.0', '0.13.0'],
    appliesTo: (situation) => canThrottle(situation) && situation.jobs.bad >= FAILURES_AT_FULL_SPEED,
    limitsIn: (situation) =>
      endsLaterBy(throttledJobOf(situation) * (situation.jobs.bad - FAILURES_AT_FULL_SPEED)),
  },
  {
    cause: 'A queue slows down during an outage, and then runs the jobs that the release has parked.',
    releases: ['0.12.0', '0.13.0'],
    appliesTo: (situation) => canThrottle(situation) && outageSecondsOf(situation) > 0,
    limitsIn: (situation) =>
      endsLaterBy(
        throttledJobOf(situation) * Math.min(outageSecondsOf(situation), situation.jobs.count) +
          workOf(situation),
      ),
  },
  {
    cause:
      'A failed job waits for a busy worker that has not tried it, unless its own worker has succeeded since.',
    releases: ['0.12.0', '0.13.0'],
    appliesTo: (situation) => {
      const { workers, jobs } = situation;
      return workers.count > 1 && workers.attempts > 1 && jobs.bad + failuresOf(situation).length > 0;
    },
    limitsIn: (situation) =>
      endsLaterBy(failuresOf(situation).length > 0 ? workOf(situation) : longestJobOf(situation)),
  },
  {
    cause:
      'The first 20 failures cause no pause, so that bad jobs delay no others. An outage can therefore park them.',
    releases: ['0.12.0'],
    appliesTo: (situation) => canThrottle(situation) && outageSecondsOf(situation) > 0,
    limitsIn: (situation) => ({
      parkedGoodJobs: () => FAILURES_AT_FULL_SPEED + outageSecondsOf(situation) + slotsOf(situation),
    }),
  },
  {
    cause:
      'With one attempt or no retry delay, a queue never slows down, so an outage can park all of its jobs.',
    releases: ['0.12.0'],
    appliesTo: (situation) => !canThrottle(situation) && outageSecondsOf(situation) > 0,
    limitsIn: ({ jobs }) => ({ parkedGoodJobs: () => jobs.count - jobs.bad }),
  },
  {
    cause:
      'A worker that breaks pauses only after up to 20 failures, and each parks a job that has one attempt.',
    releases: ['0.12.0'],
    appliesTo: (situation) => situation.workers.attempts === 1 && failuresOf(situation).length > 0,
    limitsIn: (situation) => ({ parkedGoodJobs: plus(FAILURES_AT_FULL_SPEED + slotsOf(situation)) }),
  },
  {
    cause: 'A worker that breaks fails up to 20 jobs, and on a slow link each retry takes four round trips.',
    releases: ['0.12.0', '0.13.0'],
    appliesTo: ({ incidents }) => incidents.some(({ type }) => type === 'broken-worker'),
    limitsIn: (situation) => endsLaterBy(FAILURES_AT_FULL_SPEED * 4 * roundTripOf(situation)),
  },
  {
    cause:
      'While the others are busy, a broken worker retries one job after 10 s and at doubling intervals, and may park it.',
    releases: ['0.12.0'],
    appliesTo: (situation) =>
      situation.workers.count > 1 && failuresOf(situation).length > 0 && longestJobOf(situation) > 10_000,
    limitsIn: () => ({ parkedGoodJobs: plus(2) }),
  },
  {
    cause:
      'After a crash, a job with one attempt left may be its cause, so it waits until it can start alone on a worker.',
    releases: ['0.12.0'],
    appliesTo: ({ workers, incidents }) =>
      workers.attempts <= 2 &&
      workers.concurrency > 1 &&
      incidents.some(({ type }) => type === 'killed-worker'),
    limitsIn: (situation) => endsLaterBy(situation.workers.concurrency * longestJobOf(situation)),
  },
  {
    cause: 'A worker may start its reserved jobs for up to a second after their log was deleted.',
    releases: ['0.12.0', '0.13.0'],
    appliesTo: ({ jobs }) => jobs.ms < 1_000,
    limitsIn: (situation) => ({ cancelledStarts: () => (slotsOf(situation) * 1_000) / situation.jobs.ms }),
  },
];

function causeAmong<Of extends Situation>(
  costs: readonly Cost<Of>[],
  situation: Of,
  { measure, mean, release, releaseMean }: Finding,
): string | undefined {
  return costs.find(({ releases, appliesTo, limitsIn }) => {
    if (!releases.includes(release) || !appliesTo(situation)) return false;
    const limit = limitsIn(situation)[measure]?.(releaseMean);
    return limit !== undefined && worseBy(measure, mean, limit) <= 0;
  })?.cause;
}

/** The releases that the known costs name, if these can act in the situation. */
export function releasesBetterIn(situation: Situation): string[] {
  if (situation.type === 'readers') return [];
  const costs =
    situation.type === 'calls'
      ? CALL_COSTS.filter(({ appliesTo }) => appliesTo(situation))
      : BATCH_COSTS.filter(({ appliesTo }) => appliesTo(situation));
  return costs.flatMap(({ releases }) => releases);
}

/** Returns the cause of the first known cost whose limit covers a finding. */
export function listedCause(situation: Situation, finding: Finding): string | undefined {
  if (situation.type === 'readers') return undefined;
  return situation.type === 'calls'
    ? causeAmong(CALL_COSTS, situation, finding)
    : causeAmong(BATCH_COSTS, situation, finding);
}
