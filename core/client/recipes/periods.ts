/**
 * The calendar of a periodic job: which period a time belongs to, and whether that period is still to be run.
 *
 * A period's bounds are local times, read as if they were UTC. A local day is then always 24 hours long, whatever
 * daylight saving time does.
 */

import { BrambleError } from '../../base/errors.ts';

const HOUR_MS = 3_600_000;
const WEEK_MS = 7 * 24 * HOUR_MS;
const FIRST_MONDAY_MS = Date.UTC(1970, 0, 5);
/** A machine without a real-time clock starts in 1970, or at the build date of its system image. */
const PLAUSIBLE_FROM_MS = Date.UTC(2026, 0, 1);
const PLAUSIBLE_UNTIL_MS = Date.UTC(2100, 0, 1);
const PERIOD_HISTORY_MAX = 16;
/**
 * A caller that has waited longer than a period skips its run, but only after this minimum: with a short period, a slow
 * cluster alone could cause such a wait.
 */
const LATE_MS_MIN = 60_000;

/** This machine's wall clock is implausible, so a periodic job was not run. */
export class ClockError extends BrambleError {
  override readonly name = 'ClockError';
  constructor(message: string) {
    super(message, { code: null, definite: true });
  }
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
}

export function formatPeriod({ start }: Period): string {
  return new Date(start).toISOString().slice(0, 19);
}

/** @throws RangeError if the time zone is unknown */
function localTime(timeMs: number, timeZone: string): number {
  // Intl loads its data at the first use, which is slow on a Raspberry Pi.
  if (timeZone === 'UTC') return timeMs;
  const format = new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' });
  const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d+):(\d+)/.exec(format.format(timeMs)) ?? [];
  return timeMs + (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
}

/** @throws RangeError if the time zone is unknown */
export function periodAt(timeMs: number, everyMs: number, timeZone: string): Period {
  const local = localTime(timeMs, timeZone);
  // Periods of up to an hour use UTC. In local time, the hour that repeats in autumn would count as already run.
  const time = everyMs <= HOUR_MS ? timeMs : local;
  const origin = everyMs % WEEK_MS === 0 ? FIRST_MONDAY_MS : 0;
  const start = origin + Math.floor((time - origin) / everyMs) * everyMs;
  return { start, end: start + everyMs };
}

export function checkWallClock(timeMs: number, action: string): void {
  if (timeMs >= PLAUSIBLE_FROM_MS && timeMs < PLAUSIBLE_UNTIL_MS) return;
  throw new ClockError(
    `${action}: this machine's clock shows ${new Date(timeMs).toISOString()}; set the clock`,
  );
}

const overlaps = (a: Period, b: Period): boolean => a.start < b.end && b.start < a.end;

export type Decision =
  | { readonly type: 'run'; readonly attempt: number }
  | { readonly type: 'skip'; readonly reason: 'succeeded' | 'attempts-exhausted' | 'superseded' }
  | { readonly type: 'clock-behind' };

/**
 * Decides whether to run the job in `period`. It considers the recent periods, not just the latest one: otherwise one
 * run on a machine whose clock is in the future would block the job until then. Periods are compared by overlap,
 * because the job's period length may have changed.
 */
export function decideRun(
  history: readonly AttemptedPeriod[],
  period: Period,
  caller: { readonly attempts: number; readonly waitedMs: number },
): Decision {
  const everyMs = period.end - period.start;
  const overlapping = history.filter((each) => overlaps(each, period));
  if (overlapping.some(({ succeeded }) => succeeded)) return { type: 'skip', reason: 'succeeded' };
  const usedAttempts = Math.max(0, ...overlapping.map(({ attempts }) => attempts));
  if (usedAttempts >= caller.attempts) return { type: 'skip', reason: 'attempts-exhausted' };
  const hasSuccessor = history.some(({ start }) => start >= period.end && start < period.end + 2 * everyMs);
  // The callers that queued behind a hung run must not each run their period afterwards.
  const isLate = usedAttempts === 0 && caller.waitedMs > Math.max(everyMs, LATE_MS_MIN);
  if (hasSuccessor || isLate) return { type: 'skip', reason: 'superseded' };
  if (history.length >= PERIOD_HISTORY_MAX && history.every(({ start }) => start >= period.end))
    return { type: 'clock-behind' };
  return { type: 'run', attempt: usedAttempts + 1 };
}

/** Adds a period to the history, or replaces the entries that it overlaps. */
export function withPeriod(history: readonly AttemptedPeriod[], period: AttemptedPeriod): AttemptedPeriod[] {
  return [...history.filter((each) => !overlaps(each, period)), period].slice(-PERIOD_HISTORY_MAX);
}
