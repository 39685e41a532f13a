// Reads the values of one period of a log, and then those of the records that arrive.
//
// Invariant: each record counts once, because a read that was interrupted resumes after the last offset that it saw.

import { hasStatus } from '../session.ts';
import { type LogRecord, openRead, periodQuery, read } from './api.ts';
import type { Period } from './period.ts';
import { Series } from './series.ts';
import { forEachValue } from './values.ts';

/** Bounds the memory if each record has other fields. */
export const FIELDS_MAX = 32;

export class PeriodReader {
  /** By field, in the order of their first appearance. */
  readonly series = new Map<string, Series>();
  /** The share of the first read that is done. Null once it is complete. */
  progress: number | null = 0;
  /** The number of the period's records that have no time or no number. */
  unplotted = 0;
  /** Whether trimmed or untimed records may belong to the period. */
  isPartial = false;
  readonly #log: string;
  readonly #period: Period;
  #identity: string | undefined;
  /** The offset at which the next read begins. Undefined before the first record. */
  #next: number | undefined;

  constructor(log: string, period: Period) {
    this.#log = log;
    this.#period = period;
  }

  /** Reads up to the log's present end. `onProgress` is called after each batch. */
  async catchUp(signal: AbortSignal, onProgress: () => void): Promise<void> {
    const { start: end, identity } = await read(this.#log, { last: 0 }, signal);
    if (identity !== this.#identity) this.#restart(identity);
    if (this.#next !== end) {
      const { batches, start } = await this.#open(signal);
      for await (const records of batches) {
        signal.throwIfAborted();
        for (const record of records) this.#add(record);
        const last = records.at(-1);
        if (last === undefined) continue;
        this.#next = last.offset + 1;
        if (this.progress !== null) this.progress = this.#shareUpTo(last, start, end);
        onProgress();
      }
    }
    this.#next = Math.max(this.#next ?? 0, end);
    this.progress = null;
    const { lengthMs } = this.#period;
    if (lengthMs !== undefined)
      for (const series of this.series.values()) series.dropBefore(Date.now() - lengthMs);
  }

  /** The log may have been deleted and created again. */
  #restart(identity: string | undefined): void {
    this.#identity = identity;
    this.#next = undefined;
    this.series.clear();
    this.progress = 0;
    this.unplotted = 0;
    this.isPartial = false;
  }

  async #open(signal: AbortSignal): ReturnType<typeof openRead> {
    const query = { ...periodQuery(this.#period), ...(this.#next !== undefined && { from: this.#next }) };
    try {
      return await openRead(this.#log, query, signal);
    } catch (error) {
      if (!hasStatus(error, 410)) throw error;
      this.isPartial = true;
      return openRead(this.#log, { ...query, 'skip-gaps': 'true' }, signal);
    }
  }

  /** A period with an end may be over long before the log is. */
  #shareUpTo({ offset, time = '' }: LogRecord, start: number, end: number): number {
    const { sinceMs = 0, untilMs = Infinity } = this.#period;
    const shares = [(offset - start) / (end - start), (Date.parse(time) - sinceMs) / (untilMs - sinceMs)];
    return Math.min(1, Math.max(this.progress ?? 0, ...shares.filter(Number.isFinite)));
  }

  #add({ time, data, encoding }: LogRecord): void {
    let isPlotted = false;
    if (time !== undefined && encoding === undefined) {
      const atMs = Date.parse(time);
      forEachValue(data, (field, value) => {
        if (!this.series.has(field) && this.series.size < FIELDS_MAX) this.series.set(field, new Series());
        this.series.get(field)?.add({ atMs, value });
        isPlotted = true;
      });
    }
    if (!isPlotted) this.unplotted++;
  }
}
