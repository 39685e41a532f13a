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
  /** Defined if the log has writers' times: the latest time that a record before the first span may have. */
  readonly earlierMs?: number | undefined;
  /** The times of the records [from, to), which all have one. */
  readTimes(from: number, to: number): Promise<readonly number[]>;
}

/** The offsets [from, to). */
export interface Range {
  readonly from: number;
  readonly to: number;
}

export interface Search extends Range {
  readonly period: Period;
  /** The search ends at this number of records, which is at least 1. */
  readonly limit: number;
  readonly isReverse: boolean;
}

export interface Found {
  /** The first records of the period, in the order of the search. */
  readonly offsets: readonly number[];
  /** Where the search has ended. The next one takes this as `from`, or in reverse as `to`. */
  readonly next: number;
}

/** A bisection stops at this many entries, which take one page of the file. */
const BISECTED_ENTRIES_MIN = 200;
/** Unsorted spans are scanned in chunks. The first is smaller if few records are wanted. */
const SCAN_CHUNK_ENTRIES = 4_096;
/** One search reads about this many entries at most. A bisection counts as a chunk. */
export const SCANNED_ENTRIES_MAX = 16 * SCAN_CHUNK_ENTRIES;

export const isIn = ({ sinceMs, untilMs }: Period, timeMs: number): boolean =>
  timeMs >= sinceMs && timeMs < untilMs;

function mayHave({ minMs, maxMs, holes }: TimeSpan, { sinceMs, untilMs }: Period): boolean {
  if (maxMs < sinceMs || minMs >= untilMs || sinceMs >= untilMs) return false;
  return !holes?.some((ms, at) => at % 2 === 0 && ms < sinceMs && untilMs <= (holes[at + 1] as number));
}

/**
 * Finds the first records of a range whose times are in the period. It may end early, even with none.
 *
 * A reader may skip the lost records that an error names. So a search ends before lost records, and only one that begins
 * at them fails.
 */
export async function findByTime(log: TimedLog, search: Search): Promise<Found> {
  try {
    return await new TimeSearch(log, search).run();
  } catch (error) {
    if (!(error instanceof DamagedRecordsError && error.isLost)) throw error;
    const before = search.isReverse ? { ...search, from: error.to } : { ...search, to: error.from };
    if (before.from >= before.to) throw error;
    return findByTime(log, before);
  }
}

class TimeSearch {
  readonly #log: TimedLog;
  readonly #search: Search;
  readonly #offsets: number[] = [];
  #next: number;
  #remainingEntries = SCANNED_ENTRIES_MAX;

  constructor(log: TimedLog, search: Search) {
    this.#log = log;
    this.#search = search;
    this.#next = search.isReverse ? search.to : search.from;
  }

  async run(): Promise<Found> {
    const { spans, count } = this.#log;
    const { period, isReverse, ...search } = this.#search;
    for (let index = 0; index < spans.length && !this.#isDone; index++) {
      const at = isReverse ? spans.length - 1 - index : index;
      const span = spans[at] as TimeSpan;
      const from = Math.max(search.from, span.from);
      const to = Math.min(search.to, spans[at + 1]?.from ?? count);
      if (from >= to || !mayHave(span, period)) continue;
      if (isIn(period, span.minMs) && isIn(period, span.maxMs)) this.#take({ from, to });
      else await (span.isSorted ? this.#bisect(span, { from, to }) : this.#scan({ from, to }));
    }
    return { offsets: this.#offsets, next: this.#isDone ? this.#next : isReverse ? search.from : search.to };
  }

  get #wantedCount(): number {
    return this.#search.limit - this.#offsets.length;
  }

  get #isDone(): boolean {
    return this.#wantedCount === 0 || this.#remainingEntries <= 0;
  }

  /** Passes a range in the order of the search. Without `times`, all its records are in the period. */
  #take({ from, to }: Range, times?: readonly number[]): void {
    const { period, isReverse, limit } = this.#search;
    let passed = 0;
    for (; passed < to - from && this.#offsets.length < limit; passed++) {
      const offset = isReverse ? to - 1 - passed : from + passed;
      if (times === undefined || isIn(period, times[offset - from] as number)) this.#offsets.push(offset);
    }
    this.#next = isReverse ? to - passed : from + passed;
  }

  /** The part of a range that the search reaches first, of at most `size` records. */
  #head({ from, to }: Range, size: number): Range {
    return this.#search.isReverse
      ? { from: Math.max(from, to - size), to }
      : { from, to: Math.min(to, from + size) };
  }

  async #scan(range: Range): Promise<void> {
    let size = Math.max(BISECTED_ENTRIES_MIN, 4 * this.#wantedCount);
    for (let rest = range; rest.from < rest.to && !this.#isDone; size *= 4) {
      const chunk = this.#head(rest, Math.min(size, SCAN_CHUNK_ENTRIES));
      this.#take(chunk, await this.#log.readTimes(chunk.from, chunk.to));
      this.#remainingEntries -= chunk.to - chunk.from;
      rest = this.#search.isReverse ? { ...rest, to: chunk.from } : { ...rest, from: chunk.to };
    }
  }

  async #bisect({ minMs, maxMs }: TimeSpan, range: Range): Promise<void> {
    const { period, isReverse } = this.#search;
    // Each further page of a read begins and ends in the period, so the first probe is at the edge.
    const cutEarlier = async ({ from, to }: Range): Promise<Range> =>
      minMs >= period.sinceMs
        ? { from, to }
        : { from: await this.#firstSince({ from, to }, period.sinceMs, from), to };
    const cutLater = async ({ from, to }: Range): Promise<Range> =>
      maxMs < period.untilMs
        ? { from, to }
        : { from, to: await this.#firstSince({ from, to }, period.untilMs, to - 1) };
    const [cutStart, cutEnd] = isReverse ? [cutLater, cutEarlier] : [cutEarlier, cutLater];
    this.#take(await cutEnd(this.#head(await cutStart(range), this.#wantedCount)));
    this.#remainingEntries -= SCAN_CHUNK_ENTRIES;
  }

  /** The first of these sorted records with at least this time, or their end. */
  async #firstSince({ from, to }: Range, sinceMs: number, firstProbe: number): Promise<number> {
    let [low, high] = [from, to];
    for (let probe = firstProbe; high - low > BISECTED_ENTRIES_MIN; probe = Math.floor((low + high) / 2)) {
      const [timeMs] = (await this.#log.readTimes(probe, probe + 1)) as [number];
      if (timeMs < sinceMs) low = probe + 1;
      else high = probe;
    }
    const index = low === high ? -1 : (await this.#log.readTimes(low, high)).findIndex((ms) => ms >= sinceMs);
    return index < 0 ? high : low + index;
  }
}

/**
 * The number of records from `from` on that have no time, and may have been appended in the period. They arrived before
 * the first one that has a time.
 */
export async function countUntimed(log: TimedLog, from: number, { sinceMs }: Period): Promise<number> {
  const timedFrom = log.spans[0]?.from ?? log.count;
  if (from >= timedFrom) return 0;
  if (sinceMs === 0 || timedFrom === log.count) return timedFrom - from;
  const latestMs = log.earlierMs ?? ((await log.readTimes(timedFrom, timedFrom + 1))[0] as number);
  return latestMs < sinceMs ? 0 : timedFrom - from;
}
