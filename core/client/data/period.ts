/** The period of a read by time. */

import type { RefusedError } from '../../base/errors.ts';
import { RECORD_TIME_MS_MAX } from '../../base/limits.ts';
import type { Retention } from '../../state-machine/commands.ts';
import { parseTime } from '../options/arguments.ts';
import type { PeriodOptions } from '../options/types.ts';
import { refusalForGap } from './gap-errors.ts';

/** The times [sinceMs, untilMs), as the request carries them. */
export interface Period {
  readonly sinceMs?: number;
  readonly untilMs?: number;
}

/** Returns null if the options have no bound. */
export function parsePeriod({ since, until }: PeriodOptions, action: string): Period | null {
  if (since === undefined && until === undefined) return null;
  return {
    ...(since !== undefined && { sinceMs: parseBound(since, 'since', action) }),
    ...(until !== undefined && { untilMs: parseBound(until, 'until', action) }),
  };
}

/** The times of records are whole milliseconds in a limited range, so this rounding changes no result. */
export function parseBound(time: Date | number, label: string, action: string): number {
  const timeMs = parseTime(time, label, action, 'bad-range');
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
