/**
 * Notices that all of a queue's jobs fail, as they do while something that they need is down. The queue is then
 * throttled, because jobs that fail at once would otherwise use up the attempts of a whole batch within seconds.
 *
 * Each turn stores the count in the queue's position, so it covers all workers and needs no write of its own. It adds
 * the jobs whose keys have gained `firstDelayMs` since the last turn. An empty queue alone does not reset the count,
 * because jobs may trickle in during an outage.
 */

import { completedCount, type FailureStreak, type QueueView } from './layout.ts';

/** From this many failed first attempts without a success, one new job starts per `THROTTLE_INTERVAL_MS`. */
export const FAILURES_BEFORE_THROTTLE = 20;
export const THROTTLE_INTERVAL_MS = 1_000;
/** An empty queue forgets its streak this long after its last start. The throttle would have let as many jobs fail. */
export const STREAK_EXPIRY_MS = FAILURES_BEFORE_THROTTLE * THROTTLE_INTERVAL_MS;
/** Such a retry delay outlasts a short outage by itself. */
const LONG_DELAY_MS = 60_000;

/** A success ends the streak. So does a retry of parked jobs, which suggests that the cause is fixed. */
export function streakOf(view: QueueView, hasEnded = false): FailureStreak {
  const { requested } = view.retries;
  const none = { failures: 0, completed: completedCount(view), requested, revision: view.snapshot.revision };
  const stored = view.position?.streak;
  if (hasEnded || stored?.completed !== none.completed || stored.requested !== requested) return none;
  // An imported position names a revision of another cluster.
  const since = Math.min(stored.revision, view.revisionOf('position'));
  const delays = view.jobs
    .filter(({ revision }) => revision > since)
    .flatMap(({ value }) => value.firstDelayMs ?? []);
  // A user who sets no retry delay wants failures quickly.
  if (delays.some((delayMs) => delayMs === 0 || delayMs >= LONG_DELAY_MS)) return none;
  return { ...none, failures: stored.failures + delays.length };
}
