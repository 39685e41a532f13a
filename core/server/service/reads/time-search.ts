/**
 * Finds the records of a log by their times, which need not increase. state-machine/record-times.ts describes the spans
 * that guide the search.
 *
 * Invariant: one search reads a bounded number of index entries, and no record.
 */

import { DamagedRecordsError } from '../../../base/errors.ts';
import type { TimeSpan } from '../../../state-machine/image.ts';

/** The times [sinceMs, untilMs). */
export interface Period {
  readonly sinceMs: number;
  readonly untilMs: number;
}

/** A log at the start of a search. */
export interface TimedLog {
  readonly count: number;
  readonly spans: readonly TimeSpan[];
  /** The times of the records [from, to), which all have one. */
  readTimes(from: number, to: number): Promise<readonly number[]>;
}

export interface Found {
  /** No record between the start of the search and this offset is in the period. */
  readonly offset: number;
  /** False at the log's end, and if the search has reached its limit and must be continued. */
  readonly isMatch: boolean;
  /** The number of skipped records without a time that may have been appended in the period. */
  readonly untimed: number;
}

/** A bisection stops at this many entries, which take one page of the file. */
const BISECTED_ENTRIES_MIN = 200;
/** Unsorted spans are scanned in chunks, and one search reads at most SCANNED_ENTRIES_MAX of their entries. */
const SCAN_CHUNK_ENTRIES = 4_096;
export const SCANNED_ENTRIES_MAX = 16 * SCAN_CHUNK_ENTRIES;

export const isIn = ({ sinceMs, untilMs }: Period, timeMs: number): boolean =>
  timeMs >= sinceMs && timeMs < untilMs;

/**
 * Finds the first record from `from` on whose time is in the period.
 *
 * A reader may skip to the end of the lost records that an error names. So a search ends before lost records, and only
 * one that begins at them fails.
 */
export async function findByTime(log: TimedLog, from: number, period: Period): Promise<Found> {
  try {
    return await search(log, from, period);
  } catch (error) {
    if (!(error instanceof DamagedRecordsError && error.isLost && error.from > from)) throw error;
    const spans = log.spans.filter((span) => span.from < error.from);
    return findByTime({ ...log, count: error.from, spans }, from, period);
  }
}

async function search(log: TimedLog, from: number, period: Period): Promise<Found> {
  const untimed = await untimedFrom(log, from, period);
  let remainingEntries = SCANNED_ENTRIES_MAX;
  for (const [at, span] of log.spans.entries()) {
    const end = log.spans[at + 1]?.from ?? log.count;
    let offset = Math.max(from, span.from);
    if (offset >= end || span.maxMs < period.sinceMs || span.minMs >= period.untilMs) continue;
    if (isIn(period, span.minMs) && isIn(period, span.maxMs)) return { offset, isMatch: true, untimed };
    if (span.isSorted) {
      const first = await firstSince(log, { from: offset, to: end }, period.sinceMs);
      if (first !== null && isIn(period, first.timeMs))
        return { offset: first.offset, isMatch: true, untimed };
      continue;
    }
    while (offset < end) {
      if (remainingEntries <= 0) return { offset, isMatch: false, untimed };
      const times = await log.readTimes(offset, Math.min(end, offset + SCAN_CHUNK_ENTRIES));
      const index = times.findIndex((timeMs) => isIn(period, timeMs));
      if (index >= 0) return { offset: offset + index, isMatch: true, untimed };
      offset += times.length;
      remainingEntries -= times.length;
    }
  }
  return { offset: log.count, isMatch: false, untimed };
}

/** Records without a time are older than the first one that has a time. So a period that begins after it has none. */
async function untimedFrom(log: TimedLog, from: number, { sinceMs }: Period): Promise<number> {
  const timedFrom = log.spans[0]?.from ?? log.count;
  if (from >= timedFrom) return 0;
  const [firstMs] = timedFrom < log.count ? await log.readTimes(timedFrom, timedFrom + 1) : [];
  return firstMs !== undefined && firstMs < sinceMs ? 0 : timedFrom - from;
}

/** The first of the sorted records [from, to) with at least this time. */
async function firstSince(
  log: TimedLog,
  { from, to }: { readonly from: number; readonly to: number },
  sinceMs: number,
): Promise<{ readonly offset: number; readonly timeMs: number } | null> {
  let [low, high] = [from, to];
  // The first probe is at the start, where each further page of a read continues.
  for (let probe = from; high - low > BISECTED_ENTRIES_MIN; probe = Math.floor((low + high) / 2)) {
    const [timeMs] = (await log.readTimes(probe, probe + 1)) as [number];
    if (timeMs < sinceMs) low = probe + 1;
    else if (probe === from) return { offset: from, timeMs };
    else high = probe + 1;
  }
  const times = await log.readTimes(low, high);
  const index = times.findIndex((timeMs) => timeMs >= sinceMs);
  return index < 0 ? null : { offset: low + index, timeMs: times[index] as number };
}
