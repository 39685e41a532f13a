/** The period of a read by time. */

import { type RefusedError, UsageError } from '../../base/errors.ts';
import { RECORD_TIME_MS_MAX } from '../../base/limits.ts';
import type { Retention } from '../../state-machine/commands.ts';
import { formatValue } from '../options/arguments.ts';
import type { PeriodOptions } from '../options/types.ts';
import { refusalForGap } from '../recipes/gap-errors.ts';

/** The times [sinceMs, untilMs), as the request carries them. */
export interface Period {
  readonly sinceMs?: number;
  readonly untilMs?: number;
}

/** As milliseconds, these are in the first months of 1970. As seconds, they are the years 2001 to 2286. */
const isInSeconds = (time: number): boolean => time >= 1e9 && time < 1e10;

/** Returns null if the options have no bound. */
export function parsePeriod(
  { since, until, last }: PeriodOptions & { readonly last?: number | undefined },
  action: string,
): Period | null {
  if (since === undefined && until === undefined) return null;
  if (last !== undefined) throw new UsageError(`${action}: last cannot be combined with since or until`);
  return {
    ...(since !== undefined && { sinceMs: parseBound(since, 'since', action) }),
    ...(until !== undefined && { untilMs: parseBound(until, 'until', action) }),
  };
}

/** The times of records are whole milliseconds in a limited range, so this rounding changes no result. */
export function parseBound(time: Date | number, label: string, action: string): number {
  const timeMs = time instanceof Date ? time.getTime() : time;
  if (typeof timeMs !== 'number' || Number.isNaN(timeMs))
    throw new UsageError(
      `${action}: ${label} is ${formatValue(time)}, neither a valid Date nor milliseconds since 1970`,
      'bad-range',
    );
  if (typeof time === 'number' && isInSeconds(time))
    throw new UsageError(
      `${action}: ${label} is ${time}, which as milliseconds is in 1970; multiply seconds by 1,000, or pass a Date`,
      'bad-range',
    );
  return Math.min(Math.max(0, Math.ceil(timeMs)), RECORD_TIME_MS_MAX + 1);
}

export function periodGapError(log: string, completeMs: number, isOnlyUntimed: boolean): RefusedError {
  const cause = isOnlyUntimed
    ? 'have no time, because they are from before cluster version 6'
    : 'were trimmed';
  const time = new Date(completeMs).toISOString();
  return refusalForGap(
    `Cannot read "${log}" by time: records that may be in this period ${cause}, and the log is complete only since ${time}`,
    'trimmed-away',
    'begin at that time, or skip the gap',
  );
}

/** The caller took its time a moment before this estimate does. */
const CALL_MS_MAX = 60_000;

/** Estimates from which time a trimmed log is complete, for a server that cannot tell. */
export function estimateCompleteMs(
  { keep, firstMs }: { readonly keep: Retention; readonly firstMs: number | null },
  nowMs: number,
): number {
  const completeMs = Math.floor(firstMs ?? nowMs) + 1;
  if (keep.ageMs === undefined || keep.bytes !== undefined) return completeMs;
  return Math.min(completeMs, Math.floor(nowMs - keep.ageMs - CALL_MS_MAX));
}

export function describeUntimed(log: string, count: number): string {
  const records = count === 1 ? '1 older record' : `${count} older records`;
  return `Skipped ${records} of "${log}" that may be in this period: records from before cluster version 6 have no time, and are read by offset`;
}
