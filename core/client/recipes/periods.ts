/**
 * The calendar of a periodic job: which period a time belongs to, and whether that period is still to be run.
 *
 * A period's bounds are local times, read as if they were UTC. A local day is then always 24 hours long, whatever
 * daylight saving time does.
 */

import { BrambleError } from '../../base/errors.ts';
import { localTime } from '../../base/time-zones.ts';

export const HOUR_MS = 3_600_000;
const WEEK_MS = 7 * 24 * HOUR_MS;
const FIRST_MONDAY_MS = Date.UTC(1970, 0, 5);
/** A machine without a real-time clock starts in 1970, or at the build date of its system image. */
const PLAUSIBLE_FROM_MS = Date.UTC(2026, 0, 1);
const PLAUSIBLE_UNTIL_MS = Date.UTC(2100, 0, 1);
const PERIOD_HISTORY_MAX = 16;
/** How early a timer may fire: this long, but at most a tenth of the period. */
const EARLY_MS_MAX = 1_000;

/** This machine's wall clock is implausible, so a periodic job was not run. */
export class ClockError extends BrambleError {
  override readonly name = 'ClockError';
  constructor(message: string) {
    super(message, { code: null, definite: true });
  }
}

export interface Schedule {
  /** With `everyMonths`, 30 days for each month. */
  readonly everyMs: number;
  readonly everyMonths?: number | undefined;
  readonly timeZone: string;
}

/** The range [start, end). */
export interface Period {
  readonly start: number;
  readonly end: number;
}

/** A period in which a job was started. */
export interface AttemptedPeriod extends Period {
  readonly attempts: number;
  readonly succeeded: boolean;
  /**
   * The time that selected the period, in milliseconds since 1970. It assigns the run to a period of any other schedule.
   * Absent in data written before 0.10.0, or on a full table.
   */
  readonly at?: number;
}

export function formatPeriod({ start }: Period): string {
  return new Date(start).toISOString().slice(0, 19);
}

export function isSameSchedule(a: Schedule, b: Schedule): boolean {
  return a.everyMs === b.everyMs && a.everyMonths === b.everyMonths && a.timeZone === b.timeZone;
}

/** Periods of up to an hour use UTC. In local time, the hour that repeats in autumn would count as already run. */
function scheduleTime(timeMs: number, { everyMs, timeZone }: Schedule): number {
  const local = localTime(timeMs, timeZone);
  return everyMs <= HOUR_MS ? timeMs : local;
}

/** @throws RangeError if the time zone is unknown */
export function periodAt(timeMs: number, schedule: Schedule): Period {
  const { everyMs, everyMonths } = schedule;
  const time = scheduleTime(timeMs, schedule);
  if (everyMonths !== undefined) {
    const date = new Date(time);
    const month = (date.getUTCFullYear() - 1970) * 12 + date.getUTCMonth();
    const first = month - (month % everyMonths);
    return { start: Date.UTC(1970, first), end: Date.UTC(1970, first + everyMonths) };
  }
  const origin = everyMs % WEEK_MS === 0 ? FIRST_MONDAY_MS : 0;
  const start = origin + Math.floor((time - origin) / everyMs) * everyMs;
  return { start, end: start + everyMs };
}

/** When the period of `timeMs` ends, in milliseconds since 1970. The UTC offset may change before then. */
export function periodEndsAt(timeMs: number, schedule: Schedule): number {
  const { end } = periodAt(timeMs, schedule);
  const withOffsetAt = (time: number): number => end - (scheduleTime(time, schedule) - time);
  const estimate = withOffsetAt(timeMs);
  const corrected = withOffsetAt(estimate);
  return scheduleTime(corrected, schedule) >= end ? corrected : estimate;
}

export function checkWallClock(timeMs: number, action: string): void {
  if (timeMs >= PLAUSIBLE_FROM_MS && timeMs < PLAUSIBLE_UNTIL_MS) return;
  throw new ClockError(
    `${action}: this machine's clock shows ${new Date(timeMs).toISOString()}; set the clock`,
  );
}

/** The period of `schedule` for which a stored attempt counts. */
const periodOf = (attempted: AttemptedPeriod, schedule: Schedule): Period =>
  attempted.at === undefined ? attempted : periodAt(attempted.at, schedule);

/**
 * The time that a call at `timeMs` stands for. Just before the end of a period, that is the start of the next one,
 * because timers fire early. But a job that is regularly called that late must not lose the current period, nor run
 * again when another node has just run it.
 */
export function intendedTime(
  history: readonly AttemptedPeriod[],
  timeMs: number,
  schedule: Schedule,
): number {
  const endsAt = periodEndsAt(timeMs, schedule);
  const earlyMsMax = Math.min(EARLY_MS_MAX, schedule.everyMs / 10);
  if (endsAt - timeMs > earlyMsMax) return timeMs;
  const { start } = periodAt(timeMs, schedule);
  const current = history.findLast((each) => periodOf(each, schedule).start === start);
  const isLate = current
    ? (current.at ?? 0) >= endsAt - 2 * earlyMsMax
    : history.some((each) => periodOf(each, schedule).end === start);
  return isLate ? timeMs : endsAt;
}

export type Decision =
  | { readonly type: 'run'; readonly attempt: number }
  | { readonly type: 'skip'; readonly reason: 'succeeded' | 'attempts-exhausted' | 'superseded' }
  | { readonly type: 'clock-behind' };

/**
 * Decides whether to run the job in `period`. It considers the recent periods, not just the latest one: otherwise one
 * run on a machine whose clock is in the future would block the job until then.
 */
export function decideRun(
  stored: readonly AttemptedPeriod[],
  period: Period,
  caller: Schedule & { readonly attempts: number },
): Decision {
  const history = stored.map((each) => ({ ...each, ...periodOf(each, caller) }));
  const current = history.filter(({ start }) => start === period.start);
  if (current.some(({ succeeded }) => succeeded)) return { type: 'skip', reason: 'succeeded' };
  const usedAttempts = Math.max(0, ...current.map(({ attempts }) => attempts));
  if (usedAttempts >= caller.attempts) return { type: 'skip', reason: 'attempts-exhausted' };
  if (history.some(({ start }) => start >= period.end && start < period.end + 2 * caller.everyMs))
    return { type: 'skip', reason: 'superseded' };
  if (history.length >= PERIOD_HISTORY_MAX && history.every(({ start }) => start >= period.end))
    return { type: 'clock-behind' };
  return { type: 'run', attempt: usedAttempts + 1 };
}

/** Adds a period to the history, in place of the entries that count for it. */
export function withPeriod(
  history: readonly AttemptedPeriod[],
  period: AttemptedPeriod,
  schedule: Schedule,
): AttemptedPeriod[] {
  const others = history.filter((each) => periodOf(each, schedule).start !== period.start);
  return [...others, period].slice(-PERIOD_HISTORY_MAX);
}
