/**
 * A Map and a Set for entries that come and go all the time: requests under way, grants, owners of timers.
 *
 * V8 replaces a Map's table when the Map has outgrown it or filled it with deletions, and links the old table to the
 * new one. A full garbage collection can move the present table to the old objects. From then on each later table stays
 * in memory after its end, with all its entries, until the next full collection. A Map of 64 short-lived entries then
 * costs twenty times as much as it should. So this Map replaces its inner Map now and then, which cuts the chain.
 *
 * Invariant: the order is that of the insertions, as in a Map. While a caller iterates, it may delete only the entry
 * that it has just visited.
 */

/** The inner Map is replaced after this many deletions, and only if there were more deletions than entries to copy. */
const RENEW_AFTER_DELETIONS = 256;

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
    if (this.#deletions > RENEW_AFTER_DELETIONS && this.#deletions > this.#map.size) {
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
