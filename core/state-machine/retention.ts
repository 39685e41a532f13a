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
import type { LogInfo, Retention } from './commands.ts';
import type { AgeMark, RetentionImage } from './image.ts';

function isMarkDue(marks: readonly AgeMark[], timeMs: number, ageMs: number): boolean {
  return timeMs - (marks.at(-1)?.timeMs ?? Number.NEGATIVE_INFINITY) >= ageMs / LOG_MARKS_PER_AGE;
}

/** The limits of a log after a change. */
export function changedRetention(
  present: Retention,
  { keep, stays }: { readonly keep: Retention; readonly stays?: keyof Retention },
): Retention {
  const { bytes } = stays === 'bytes' ? present : keep;
  const { ageMs } = stays === 'ageMs' ? present : keep;
  return { ...(bytes === undefined ? {} : { bytes }), ...(ageMs === undefined ? {} : { ageMs }) };
}

export class RetentionTable {
  readonly #byLog = new Map<string, RetentionImage>();

  /** Whether the log has a retention limit. */
  has(log: string): boolean {
    return this.#byLog.has(log);
  }

  get(log: string): Retention {
    return this.#byLog.get(log)?.keep ?? {};
  }

  /** The logs that have a retention limit. */
  names(): IterableIterator<string> {
    return this.#byLog.keys();
  }

  /** Sets a log's retention. The age of existing records restarts at zero. */
  set({ name: log, count }: Pick<LogInfo, 'name' | 'count'>, keep: Retention, timeMs: number): void {
    this.#byLog.delete(log);
    if (keep.bytes === undefined && keep.ageMs === undefined) return;
    this.#byLog.set(log, { log, keep, newest: { before: count, timeMs }, marks: [] });
  }

  /**
   * Like `set`, but records keep their ages if the log already had an age limit. After the limit is lowered, existing
   * records may outlive it by a quarter of the old limit.
   */
  change(log: Pick<LogInfo, 'name' | 'count'>, keep: Retention, timeMs: number): void {
    const current = this.#byLog.get(log.name);
    const { ageMs } = keep;
    if (current?.keep.ageMs === undefined || ageMs === undefined) return this.set(log, keep, timeMs);
    // A higher age limit needs sparser marks, so thin them out. Otherwise repeated increases would exceed
    // LOG_MARKS_MAX.
    const isRaised = ageMs > current.keep.ageMs;
    const marks: AgeMark[] = [];
    for (const [index, mark] of current.marks.entries()) {
      const next = current.marks[index + 1] ?? current.newest;
      if (!isRaised || isMarkDue(marks, next.timeMs, ageMs)) marks.push(mark);
    }
    this.#byLog.set(log.name, { ...current, keep, marks });
  }

  delete(log: string): void {
    this.#byLog.delete(log);
  }

  /** Updates the age marks after an append. `count` is the log's new record count. */
  recordAppend(log: string, count: number, timeMs: number): void {
    const current = this.#byLog.get(log);
    if (current?.keep.ageMs === undefined) return;
    const { newest, marks } = current;
    const { ageMs } = current.keep;
    // Of the marks that are older than the age limit, only the newest is needed.
    const liveMarks = (isMarkDue(marks, timeMs, ageMs) ? [...marks, newest] : marks).filter(
      (_, index, all) => (all[index + 1]?.timeMs ?? Number.POSITIVE_INFINITY) > timeMs - ageMs,
    );
    this.#byLog.set(log, { ...current, newest: { before: count, timeMs }, marks: liveMarks });
  }

  /** Returns the offset below which all records exceed the age limit. */
  agedBefore(log: string, timeMs: number): number {
    const current = this.#byLog.get(log);
    if (current?.keep.ageMs === undefined) return 0;
    const cutoffMs = timeMs - current.keep.ageMs;
    return [...current.marks, current.newest].findLast((mark) => mark.timeMs <= cutoffMs)?.before ?? 0;
  }

  /** A cluster time at which all records below `before` existed, if a mark shows one. */
  arrivedByMs(log: string, before: number): number | undefined {
    const current = this.#byLog.get(log);
    if (current?.keep.ageMs === undefined) return undefined;
    return [...current.marks, current.newest].find((mark) => mark.before >= before)?.timeMs;
  }

  /** When `agedBefore` will exceed the offset `start`; Infinity if no record from there on has an age limit. */
  nextAgedAtMs(log: string, start: number): number {
    const current = this.#byLog.get(log);
    if (current?.keep.ageMs === undefined) return Number.POSITIVE_INFINITY;
    const mark = [...current.marks, current.newest].find(({ before }) => before > start);
    return (mark?.timeMs ?? Number.POSITIVE_INFINITY) + current.keep.ageMs;
  }

  image(): RetentionImage[] {
    return [...this.#byLog.values()].sort((a, b) => (a.log < b.log ? -1 : 1));
  }

  load(keeps: readonly RetentionImage[]): void {
    for (const keep of keeps) this.#byLog.set(keep.log, keep);
  }
}
