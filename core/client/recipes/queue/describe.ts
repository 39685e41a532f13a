/** Describes a queue for listings, and finds out whether it is stalled. */

import { parseCursor } from '../consumer-position.ts';
import { DELAYED_JOBS_MAX } from './admission.ts';
import { readBacklog } from './backlog.ts';
import { QueueChanges } from './changes.ts';
import { FAILURES_BEFORE_THROTTLE, streakOf } from './failure-streak.ts';
import { isUnstarted, type OpenJob, type Queue, type QueueView, readView } from './layout.ts';
import { countParked } from './parked-log.ts';
import { isSuspect } from './suspects.ts';
import { PREFERENCE_MS } from './worker-health.ts';

/** A healthy worker without a job takes any due one within this time. */
export const STALL_MS = PREFERENCE_MS + 1_000;

/** A queue and its jobs by state. */
export interface QueueInfo {
  /** The name of the log. */
  readonly log: string;
  /** The name of the queue. */
  readonly name: string;
  /** The semaphore that its workers hold. */
  readonly lock: string;
  /** The offset of the next record to claim. */
  readonly offset: number;
  /** The jobs that wait for a worker or for their retry, including trimmed records. */
  readonly waiting: number;
  /** Those of the waiting jobs whose retry delay has not passed. */
  readonly delayed: number;
  /** The jobs that a worker is running. */
  readonly running: number;
  /** The waiting or running jobs that need a worker to themselves, because they may have killed earlier ones. */
  readonly suspects: number;
  /** The jobs that are parked. */
  readonly parked: number;
  /** Any state but `ok` is a gap: unclaimed records were trimmed, or the log was recreated or deleted. */
  readonly state: 'ok' | 'trimmed' | 'log-replaced' | 'log-deleted';
  /**
   * `too-many-delayed`: 1,000 jobs wait for their retry, so no new one starts. `stalled`: a job is due and a worker has
   * none, but nothing happens.
   */
  readonly problem: 'too-many-delayed' | 'stalled' | null;
  /** Present while the queue starts only one new job per second, because its jobs fail. */
  readonly throttled?: true;
  /** Its workers, in the order in which they acquired the lock. */
  readonly workers: readonly QueueWorker[];
}

/** A worker of a queue. */
export interface QueueWorker {
  /** The fencing token of its lock. */
  readonly token: number;
  /** Its `holder`, or else the names of its client and its machine, as in `render.sh@pi1`. */
  readonly name: string;
  /** The jobs that it is running. */
  readonly jobs: readonly { readonly offset: number; readonly attempt: number }[];
}

export async function describe(queue: Queue, view: QueueView): Promise<QueueInfo> {
  const { low, high, state } = await readBacklog(queue, view);
  const running = view.jobs.filter(({ isRunning }) => isRunning);
  const reserved = view.jobs.filter(({ value }) => value.reservedFor !== undefined);
  const delayed = view.jobs.filter(({ isDelayed, value }) => isDelayed || value.delayMs).length;
  const jobsOf = (token: number): QueueWorker['jobs'] =>
    running.flatMap(({ offset, value }) =>
      value.token === token ? [{ offset, attempt: value.attempts }] : [],
    );
  const hasUnstarted = low < high || view.pendingRetries > 0 || view.jobs.some(isUnstarted);
  const startsJobs = hasUnstarted && state === 'ok' && view.workers.size > 0 && delayed < DELAYED_JOBS_MAX;
  return {
    log: queue.log,
    name: queue.name,
    lock: queue.locks.workers,
    offset: Math.min(
      parseCursor(view.position?.cursor ?? '').offset,
      ...reserved.map(({ offset }) => offset),
    ),
    waiting: Math.max(0, high - low) + view.jobs.length - running.length + view.pendingRetries,
    delayed,
    running: running.length,
    suspects: view.jobs.filter(isSuspect).length,
    parked: await countParked(queue, view),
    state,
    problem: delayed >= DELAYED_JOBS_MAX ? 'too-many-delayed' : null,
    ...(startsJobs && streakOf(view).failures >= FAILURES_BEFORE_THROTTLE && { throttled: true }),
    workers: [...view.workers]
      .sort(([a], [b]) => a - b)
      .map(([token, name]) => ({ token, name, jobs: jobsOf(token) })),
  };
}

/** Whether a due job is left to workers that have not tried it, all of which are running other jobs. */
function awaitsBusyWorker(
  { isRunning, isDelayed, value }: OpenJob,
  workers: readonly QueueWorker[],
): boolean {
  if (isRunning || isDelayed || value.delayMs || !value.failedOnHealthy) return false;
  const untried = workers.filter(({ token }) => !value.failedOn.includes(token));
  return untried.length > 0 && untried.every(({ jobs }) => jobs.length > 0);
}

/** One view cannot show a stall, so this watches a queue that has a due job and a free worker until a key changes. */
export async function isStalled(queue: Queue, view: QueueView, info: QueueInfo): Promise<boolean> {
  const { state, problem, waiting, delayed, workers } = info;
  if (
    state !== 'ok' ||
    problem !== null ||
    waiting <= delayed + view.jobs.filter((job) => awaitsBusyWorker(job, workers)).length ||
    workers.every(({ jobs }) => jobs.length > 0)
  )
    return false;
  const changes = new QueueChanges(queue);
  await changes.wait(view, null, queue.client.clock.now() + STALL_MS).finally(() => changes.close());
  const revisions = ({ snapshot }: QueueView): string =>
    snapshot.entries.map(({ revision }) => revision).join();
  return revisions(await readView(queue)) === revisions(view);
}
