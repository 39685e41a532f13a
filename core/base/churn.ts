/**
 * A Map and a Set for short-lived entries, such as requests in flight, grants and timer owners.
 *
 * V8 replaces a Map's table when it is outgrown or full of tombstones, and links the old table to the new one. Once a
 * full garbage collection has promoted the current table to the old generation, every later table stays reachable, with
 * all its entries, until the next full collection. A Map of 64 short-lived entries then costs twenty times as much as
 * it should. This Map periodically replaces its inner Map, which cuts the chain.
 *
 * Invariant: iteration is in insertion order, as in a Map. During an iteration, the caller may delete only the current
 * entry.
 */

/** The inner Map is replaced after this many deletions, and only if there were more deletions than entries to copy. */
const REBUILD_AFTER_DELETIONS = 256;

export class ChurnMap<Key, Value> {
  #map = new Map<Key, Value>();
  #deletions = 0;

  get size(): number {
    return this.#map.size;
  }

  get(key: Key): Value | undefined {
    return this.#map.get(key);
  }

  has(key: Key): boolean {
    return this.#map.has(key);
  }

  set(key: Key, value: Value): this {
    this.#map.set(key, value);
    return this;
  }

  delete(key: Key): boolean {
    if (!this.#map.delete(key)) return false;
    this.#deletions += 1;
    if (this.#deletions > REBUILD_AFTER_DELETIONS && this.#deletions > this.#map.size) {
      this.#map = new Map(this.#map);
      this.#deletions = 0;
    }
    return true;
  }

  clear(): void {
    this.#map = new Map();
    this.#deletions = 0;
  }

  keys(): MapIterator<Key> {
    return this.#map.keys();
  }

  values(): MapIterator<Value> {
    return this.#map.values();
  }

  [Symbol.iterator](): MapIterator<[Key, Value]> {
    return this.#map[Symbol.iterator]();
  }
}

export class ChurnSet<Item> {
  readonly #items = new ChurnMap<Item, true>();

  get size(): number {
    return this.#items.size;
  }

  has(item: Item): boolean {
    return this.#items.has(item);
  }

  add(item: Item): this {
    this.#items.set(item, true);
    return this;
  }

  delete(item: Item): boolean {
    return this.#items.delete(item);
  }

  clear(): void {
    this.#items.clear();
  }

  [Symbol.iterator](): MapIterator<Item> {
    return this.#items.keys();
  }
}
