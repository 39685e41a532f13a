/**
 * The terms and sizes of the entries in the write-ahead log after the snapshot. Beside a large state the log holds
 * millions of entries, so each takes only four bytes here.
 */

import { assert } from '../../base/assert.ts';
import type { Position } from './segments.ts';

const RUN_ENTRIES_MAX = 1_024;

/** Consecutive entries of one term. `sizes[i]` belongs to entry `first + i`. */
interface Run {
  readonly first: number;
  readonly term: number;
  readonly sizes: Uint32Array;
  count: number;
}

export class WalIndex {
  #start: Position;
  #runs: Run[] = [];
  #bytes: number;

  /** `skippedBytes`: the size of the entries between the snapshot and `start`, which are not listed one by one. */
  constructor(start: Position, skippedBytes = 0) {
    this.#start = start;
    this.#bytes = skippedBytes;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get #lastIndex(): number {
    const run = this.#runs.at(-1);
    return run === undefined ? this.#start.index : run.first + run.count - 1;
  }

  /** Adds an entry. It replaces the entries at its index and above. */
  put({ index, term }: Position, bytes: number): void {
    assert(
      index > this.#start.index,
      () => `entry ${index} is covered by the snapshot at ${this.#start.index}`,
    );
    assert(index <= this.#lastIndex + 1, () => `entry ${index} leaves a gap in the log`);
    while (this.#lastIndex >= index) {
      const last = this.#runs.at(-1) as Run;
      this.#bytes -= last.sizes[--last.count] as number;
      if (last.count === 0) this.#runs.pop();
    }
    let run = this.#runs.at(-1);
    if (run?.term !== term || run.count === run.sizes.length) {
      run = { first: index, term, sizes: new Uint32Array(RUN_ENTRIES_MAX), count: 0 };
      this.#runs.push(run);
    }
    run.sizes[run.count++] = bytes;
    this.#bytes += bytes;
  }

  /** Null if the log does not have the entry. */
  termAt(index: number): number | null {
    if (index === this.#start.index) return this.#start.term;
    if (index > this.#lastIndex) return null;
    return this.#runs.findLast(({ first }) => first <= index)?.term ?? null;
  }

  /** Drops the entries up to and including `position`. */
  forget(position: Position): void {
    this.#start = position;
    this.#bytes = 0;
    this.#runs = this.#runs.flatMap(({ first, term, sizes, count }) => {
      const droppedCount = Math.max(0, position.index + 1 - first);
      if (droppedCount >= count) return [];
      for (let at = droppedCount; at < count; at++) this.#bytes += sizes[at] as number;
      return {
        first: first + droppedCount,
        term,
        sizes: sizes.subarray(droppedCount),
        count: count - droppedCount,
      };
    });
  }
}
