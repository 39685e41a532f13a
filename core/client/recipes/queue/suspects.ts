/**
 * Finds the job that kills its workers, without blaming the jobs that ran beside it.
 *
 * A turn increments `losses` in each job that a dead worker was running. If there were several, any of them may be the
 * cause, so it also increments `excused`. A job becomes a *suspect* after two losses, or after one if it has only one
 * attempt left. A suspect starts only on a worker that has no other job, so that another crash identifies it. That
 * worker's other slots resume after ISOLATION_MS. If it crashes later, the job gets `wasSuspect`, and its next run is
 * alone to the end, even if that exceeds its attempts by one.
 *
 * Invariant: a job that may have two or more attempts is parked as lost only if it was its worker's only job.
 */

import type { JobValue, OpenJob, QueueView } from './layout.ts';

/** A worker's first death is most likely that of its node, so its jobs may run together once more. */
const LOSSES_BEFORE_ISOLATION = 2;
const ISOLATION_MS = 10_000;

/** Whether the job's running or next attempt needs a worker to itself. */
export function isSuspect({ isRunning, value }: Pick<OpenJob, 'isRunning' | 'value'>): boolean {
  const { losses = 0, attempts, attemptsMax } = value;
  return losses >= LOSSES_BEFORE_ISOLATION || (losses > 0 && attempts + (isRunning ? 0 : 1) >= attemptsMax);
}

/**
 * How long a suspect keeps its worker to itself. Most suspects are innocent, so a slow one does not stop the other slots
 * until it has lost one more worker.
 */
export const isolationMs = ({ value }: OpenJob): number =>
  value.wasSuspect ? Number.POSITIVE_INFINITY : ISOLATION_MS;

/** Up to `limit` jobs that one worker was running when it died or lost its lock. */
export function lostTogether({ jobs }: QueueView, limit: number): OpenJob[] {
  const lost = jobs.filter(({ isRunning, value }) => !isRunning && value.token !== null);
  const together = lost.filter(({ value }) => value.token === lost[0]?.value.token);
  // A single job that is left for the next transaction would seem to have run alone.
  return together.slice(0, together.length === limit + 1 ? limit - 1 : limit);
}

/** The value with which a lost job waits for its next attempt; null if it must be parked. */
export function afterLoss(job: JobValue, wasAlone: boolean): JobValue | null {
  // A user who allows only one attempt relies on the job not running twice.
  const isExcused = !wasAlone && job.attemptsMax > 1;
  const excused = (job.excused ?? 0) + (isExcused ? 1 : 0);
  if (!isExcused && job.attempts >= job.attemptsMax) return null;
  const wasSuspect = isSuspect({ isRunning: true, value: job }) || undefined;
  return forNextAttempt({ ...job, losses: (job.losses ?? 0) + 1, wasSuspect, excused });
}

/** Null if the job has no attempt left. It repeats its last attempt once for each that is excused. */
export function forNextAttempt(job: JobValue): JobValue | null {
  const { attempts, attemptsMax, excused = 0 } = job;
  if (attempts < attemptsMax) return { ...job, token: null };
  return excused > 0 ? { ...job, token: null, attempts: attempts - 1, excused: excused - 1 } : null;
}
