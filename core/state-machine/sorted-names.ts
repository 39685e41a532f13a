/**
 * A set of names sorted by UTF-16 code units, as `<` compares strings: "file_10" precedes "file_2". Replicated state
 * must not depend on a locale.
 *
 * Insertion, removal and lookup each take a binary search and at most a move within one chunk. The cost of listing a
 * page therefore depends on the page size, even with 100,000 keys.
 *
 * Invariants:
 * - Every chunk has 1 to CHUNK_NAMES_MAX names.
 * - Names are strictly ascending, within and across chunks.
 */

import { assert } from '../base/assert.ts';

/** Small enough that moving half a chunk is cheap, and large enough that the list of chunks stays short. */
const CHUNK_NAMES_MAX = 512;

export class SortedNames {
  #chunks: string[][] = [];

  /** Adds a name. It must not be in the set yet. */
  add(name: string): void {
    if (this.#chunks.length === 0) {
      this.#chunks.push([name]);
      return;
    }
    const chunkIndex = this.#chunkFor(name);
    const chunk = this.#chunks[chunkIndex] as string[];
    const position = lowerBound(chunk, name);
    assert(chunk[position] !== name, () => `name added twice: ${name}`);
    chunk.splice(position, 0, name);
    if (chunk.length > CHUNK_NAMES_MAX)
      this.#chunks.splice(chunkIndex + 1, 0, chunk.splice(CHUNK_NAMES_MAX / 2));
  }

  /** Removes a name. It must be in the set. */
  remove(name: string): void {
    const chunkIndex = this.#chunkFor(name);
    const chunk = this.#chunks[chunkIndex] ?? [];
    const position = lowerBound(chunk, name);
    assert(chunk[position] === name, () => `cannot remove missing name: ${name}`);
    chunk.splice(position, 1);
    if (chunk.length === 0) this.#chunks.splice(chunkIndex, 1);
  }

  copy(): SortedNames {
    const copy = new SortedNames();
    copy.#chunks = this.#chunks.map((chunk) => chunk.slice());
    return copy;
  }

  list(): string[] {
    return this.#chunks.flat();
  }

  /** Iterates over the names from `low`, inclusive. The set must not change during the iteration. */
  *from(low: string): Generator<string> {
    const first = this.#chunkFor(low);
    for (let chunkIndex = first; chunkIndex < this.#chunks.length; chunkIndex++) {
      const chunk = this.#chunks[chunkIndex] as string[];
      const start = chunkIndex === first ? lowerBound(chunk, low) : 0;
      for (let position = start; position < chunk.length; position++) yield chunk[position] as string;
    }
  }

  /** Returns the names after `low`, without `low`. */
  *after(low: string): Generator<string> {
    for (const name of this.from(low)) if (name !== low) yield name;
  }

  /** Returns the last chunk whose first name is not above `name`, or the first chunk if there is none. */
  #chunkFor(name: string): number {
    let low = 0;
    let high = this.#chunks.length;
    while (high - low > 1) {
      const middle = (low + high) >>> 1;
      if ((this.#chunks[middle] as string[])[0]! <= name) low = middle;
      else high = middle;
    }
    return low;
  }
}

/** Returns the index of the first name that is not below `name`. */
function lowerBound(names: readonly string[], name: string): number {
  let low = 0;
  let high = names.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (names[middle]! < name) low = middle + 1;
    else high = middle;
  }
  return low;
}
