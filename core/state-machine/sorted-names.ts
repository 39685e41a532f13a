/**
 * A set of names in the order of their UTF-16 code units, as `<` compares strings. So "file_10" comes before "file_2".
 * No locale may decide replicated state.
 *
 * Adding a name, removing one and finding a place each take a binary search and a move within one chunk. So a page out
 * of 100,000 keys costs no more than the page itself.
 *
 * Invariants:
 * - Every chunk has 1 to CHUNK_NAMES_MAX names.
 * - The names grow strictly, within a chunk and from chunk to chunk.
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
    const at = this.#chunkFor(name);
    const chunk = this.#chunks[at] as string[];
    const place = lowerBound(chunk, name);
    assert(chunk[place] !== name, () => `name added twice: ${name}`);
    chunk.splice(place, 0, name);
    if (chunk.length > CHUNK_NAMES_MAX) this.#chunks.splice(at + 1, 0, chunk.splice(CHUNK_NAMES_MAX / 2));
  }

  /** Removes a name. It must be in the set. */
  remove(name: string): void {
    const at = this.#chunkFor(name);
    const chunk = this.#chunks[at] ?? [];
    const place = lowerBound(chunk, name);
    assert(chunk[place] === name, () => `name removed that is not there: ${name}`);
    chunk.splice(place, 1);
    if (chunk.length === 0) this.#chunks.splice(at, 1);
  }

  copy(): SortedNames {
    const copy = new SortedNames();
    copy.#chunks = this.#chunks.map((chunk) => chunk.slice());
    return copy;
  }

  list(): string[] {
    return this.#chunks.flat();
  }

  /** Returns the names from `low` on, including `low`. The set must not change during the walk. */
  *from(low: string): Generator<string> {
    const first = this.#chunkFor(low);
    for (let at = first; at < this.#chunks.length; at++) {
      const chunk = this.#chunks[at] as string[];
      const start = at === first ? lowerBound(chunk, low) : 0;
      for (let place = start; place < chunk.length; place++) yield chunk[place] as string;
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

/** Returns the first place whose name is not below `name`. */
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
