/**
 * Tracks each log's retention limits and the age of its records.
 *
 * Ages are measured in cluster time, which log entries carry. A log does not store a time per record, only periodic
 * marks: all records below `before` existed at `timeMs`. A record is therefore deleted when its age is between the
 * limit and 1.25 times the limit.
 *
 * Invariants:
 * - Only logs with a retention limit have an entry.
 * - A log's marks increase in offset and in time, and there are at most LOG_MARKS_MAX.
 */

import { LOG_MARKS_PER_AGE } from '../base/limits.ts';
import type { Keep, LogInfo } from './commands.ts';
import type { KeepImage, Mark } from './image.ts';

export type { Mark };

function isMarkDue(marks: readonly Mark[], timeMs: number, ageMs: number): boolean {
  return timeMs - (marks.at(-1)?.timeMs ?? Number.NEGATIVE_INFINITY) >= ageMs / LOG_MARKS_PER_AGE;
}

export class Keeps {
  readonly #keeps = new Map<string, KeepImage>();

  /** Whether the log has a retention limit. */
  has(log: string): boolean {
    return this.#keeps.has(log);
  }

  get(log: string): Keep {
    return this.#keeps.get(log)?.keep ?? {};
  }

  /** The logs that have a retention limit. */
  names(): IterableIterator<string> {
    return this.#keeps.keys();
  }

  /** Sets a log's retention. The age of existing records restarts at zero. */
  set({ name: log, count }: Pick<LogInfo, 'name' | 'count'>, keep: Keep, timeMs: number): void {
    this.#keeps.delete(log);
    if (keep.bytes === undefined && keep.ageMs === undefined) return;
    this.#keeps.set(log, { log, keep, newest: { before: count, timeMs }, marks: [] });
  }

  /**
   * Like `set`, but records keep their ages if the log already had an age limit. After the limit is lowered, existing
   * records may outlive it by a quarter of the old limit.
   */
  change(log: Pick<LogInfo, 'name' | 'count'>, keep: Keep, timeMs: number): void {
    const known = this.#keeps.get(log.name);
    const { ageMs } = keep;
    if (known?.keep.ageMs === undefined || ageMs === undefined) return this.set(log, keep, timeMs);
    // A higher limit needs fewer marks in the same time. Without this, repeated raises would exceed LOG_MARKS_MAX.
    const isRaised = ageMs > known.keep.ageMs;
    const marks: Mark[] = [];
    for (const [at, mark] of known.marks.entries()) {
      const next = known.marks[at + 1] ?? known.newest;
      if (!isRaised || isMarkDue(marks, next.timeMs, ageMs)) marks.push(mark);
    }
    this.#keeps.set(log.name, { ...known, keep, marks });
  }

  delete(log: string): void {
    this.#keeps.delete(log);
  }

  /** A record was appended, after which the log has `count` records. */
  appended(log: string, count: number, timeMs: number): void {
    const known = this.#keeps.get(log);
    if (known?.keep.ageMs === undefined) return;
    const { newest, marks } = known;
    const { ageMs } = known.keep;
    // Of the marks beyond the age limit, the newest makes the others redundant.
    const kept = (isMarkDue(marks, timeMs, ageMs) ? [...marks, newest] : marks).filter(
      (_, at, all) => (all[at + 1]?.timeMs ?? Number.POSITIVE_INFINITY) > timeMs - ageMs,
    );
    this.#keeps.set(log, { ...known, newest: { before: count, timeMs }, marks: kept });
  }

  /** Returns the offset below which all records exceed the age limit. */
  agedBefore(log: string, timeMs: number): number {
    const known = this.#keeps.get(log);
    if (known?.keep.ageMs === undefined) return 0;
    const limitMs = timeMs - known.keep.ageMs;
    return [...known.marks, known.newest].findLast((mark) => mark.timeMs <= limitMs)?.before ?? 0;
  }

  image(): KeepImage[] {
    return [...this.#keeps.values()].sort((a, b) => (a.log < b.log ? -1 : 1));
  }

  load(keeps: readonly KeepImage[]): void {
    for (const keep of keeps) this.#keeps.set(keep.log, keep);
  }
}
