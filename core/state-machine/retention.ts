/**
 * How much each log keeps, and how old its records are.
 *
 * The age of a record is counted in the time that the cluster has had leaders, as entries tell it. A log notes only now
 * and then how far it had come: each mark says that all records below `before` were there at `timeMs`. So a record goes
 * when it is older than the log keeps, and at the latest when it is a quarter older than that.
 *
 * Invariants:
 * - Only logs with a limit are here.
 * - A log's marks grow in offset and in time, and there are at most LOG_MARKS_MAX.
 */

import { LOG_MARKS_PER_AGE } from '../base/limits.ts';
import type { Keep, LogInfo } from './commands.ts';
import type { KeepImage } from './image.ts';

export interface Mark {
  readonly before: number;
  readonly timeMs: number;
}

function isMarkDue(marks: readonly Mark[], timeMs: number, ageMs: number): boolean {
  return timeMs - (marks.at(-1)?.timeMs ?? Number.NEGATIVE_INFINITY) >= ageMs / LOG_MARKS_PER_AGE;
}

export class Keeps {
  readonly #keeps = new Map<string, KeepImage>();

  /** Whether the log keeps a limited amount. */
  has(log: string): boolean {
    return this.#keeps.has(log);
  }

  get(log: string): Keep {
    return this.#keeps.get(log)?.keep ?? {};
  }

  /** The logs that keep a limited amount. */
  names(): IterableIterator<string> {
    return this.#keeps.keys();
  }

  /** Sets what a log keeps from now on. Records that are there already count as new. */
  set({ name: log, count }: Pick<LogInfo, 'name' | 'count'>, keep: Keep, timeMs: number): void {
    this.#keeps.delete(log);
    if (keep.bytes === undefined && keep.ageMs === undefined) return;
    this.#keeps.set(log, { log, keep, newest: { before: count, timeMs }, marks: [] });
  }

  /**
   * Like `set`, but records keep their ages if the log had an age limit before. After that limit is lowered, the records
   * that are there may outlive it by a quarter of the old one.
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
    // The newest mark that is older than the log keeps says all that the older ones say.
    const kept = (isMarkDue(marks, timeMs, ageMs) ? [...marks, newest] : marks).filter(
      (_, at, all) => (all[at + 1]?.timeMs ?? Number.POSITIVE_INFINITY) > timeMs - ageMs,
    );
    this.#keeps.set(log, { ...known, newest: { before: count, timeMs }, marks: kept });
  }

  /** The records below the offset that this returns are older than the log keeps. */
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
