/**
 * The time zone of a periodic job whose caller names none, and how that caller agrees with those in other zones.
 *
 * Each stored run counts for the local period that contains its time `at`, so the rules here only choose that time.
 *
 * - The job has a recorded zone. All callers count in it, but cron follows its machine's zone: see `countedTime`.
 * - The record has UTC, so each caller counts in its own zone. That suffices for a job that cron calls once in each period.
 *   A job that is called more often has run at the start of each UTC period, and other callers may still use UTC. Such a
 *   call is recognized because it comes less than a whole period after a run of the same UTC period. `claimRun` and
 *   `timeToStore` then choose an `at` for which both zones agree that the period is done.
 */

import { isKnownZone, isRuleZone, localTime } from '../../base/time-zones.ts';
import type { JobRecord } from './job-record.ts';
import {
  type AttemptedPeriod,
  HOUR_MS,
  isSameSchedule,
  periodAt,
  periodEndsAt,
  type Schedule,
} from './periods.ts';

/** Two calls of a timer that fires once in each period may be this much less than a period apart. */
const TIMER_SLACK_MS = 300_000;

export function defaultZone(
  everyMs: number,
  recorded: string | undefined,
  machineZone: () => string,
): string {
  if (recorded !== undefined && recorded !== 'UTC' && isKnownZone(recorded)) return recorded;
  // Such periods are the same in all zones.
  return everyMs <= HOUR_MS ? 'UTC' : machineZone();
}

/** Other callers could not read a zone without a name. UTC makes each of them use its own machine's zone. */
export const zoneToStore = (timeZone: string): string => (isRuleZone(timeZone) ? 'UTC' : timeZone);

/**
 * The time for which a call at `at` counts in the recorded zone, which is that of `schedule`.
 *
 * After a machine has moved from London to Berlin, cron calls on 1 March while it is still February in London. If February
 * was attempted before that midnight, the call counts for the start of March in London. Otherwise it keeps February, so
 * that a timer which fires by the recorded zone loses no run. The recorded zone stays, since other callers may name it.
 */
export function countedTime(
  record: JobRecord | null,
  at: number,
  schedule: Schedule,
  machineZone: string,
): number {
  const last = record?.periods.at(-1);
  if (record === null || last === undefined || machineZone === schedule.timeZone) return at;
  const onMachine = { ...schedule, timeZone: machineZone };
  const { start, end } = periodAt(at, schedule);
  if (periodAt(at, onMachine).start !== end) return at;
  const { startedAt } = record.lastRun;
  const lastAt = last.at ?? startedAt;
  const isAttempted = periodAt(lastAt, schedule).start === start && periodAt(lastAt, onMachine).start < end;
  // Once a run has counted in this way, so do its further attempts, and the call after a missed period.
  const wasEarly = isSameSchedule(record, schedule) && periodAt(startedAt, schedule).end === last.start;
  return isAttempted || wasEarly ? periodEndsAt(at, schedule) : at;
}

/** Whether a call at `at` follows `run` within the same UTC period, and is too early to be a timer's next call. */
function followsSoon(run: AttemptedPeriod, at: number, schedule: Schedule): boolean {
  if (run.at === undefined || run.at > at) return false;
  const utc = { ...schedule, timeZone: 'UTC' };
  if (periodAt(run.at, utc).start !== periodAt(at, utc).start) return false;
  const { start, end } = periodAt(run.at, schedule);
  const elapsedMs = localTime(at, schedule.timeZone) - localTime(run.at, schedule.timeZone);
  return start < periodAt(at, schedule).start && elapsedMs < end - start - TIMER_SLACK_MS;
}

/**
 * West of UTC, April's run at midnight UTC took place on the local 31 March, so April would run again. Returns the
 * history in which that run counts for the period of `at`, or null if there is no such run.
 */
export function claimRun(
  history: readonly AttemptedPeriod[],
  at: number,
  schedule: Schedule,
): AttemptedPeriod[] | null {
  const { start, end } = periodAt(at, schedule);
  const index = history.findIndex(
    (run) => run.start === start && run.end === end && followsSoon(run, at, schedule),
  );
  return index < 0 ? null : history.with(index, { ...(history[index] as AttemptedPeriod), at });
}

/**
 * East of UTC, April's run at local midnight takes place on 31 March in UTC, so a caller that uses UTC would repeat it
 * an hour later. While there is such a caller, the run is stored with the time at which that caller's period begins.
 */
export function timeToStore(
  history: readonly AttemptedPeriod[],
  at: number,
  schedule: Schedule,
  recordedZone: string | undefined,
): number {
  const { start } = periodAt(at, schedule);
  const times = history.flatMap((run) => run.at ?? []);
  if (recordedZone === 'UTC' && history.some((run) => followsSoon(run, at, schedule)))
    times.push(periodAt(at, { ...schedule, timeZone: 'UTC' }).end);
  // A further attempt keeps the time that the first one has chosen.
  return Math.max(at, ...times.filter((time) => periodAt(time, schedule).start === start));
}
