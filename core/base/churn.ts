/**
 * A Map and a Set for short-lived entries, such as requests in flight, grants and timer owners.
 *
 * V8 replaces a Map's table when it is outgrown or full of tombstones, and links the old table to the new one. Once a
 * full garbage collection has promoted the current table to the old generation, every later table stays reachable, with
 * all its entries, until the next full collection. A Map of 64 short-lived entries then costs twenty times as much as
 * it should. This Map periodically replaces its inner Map, which cuts the chain.
 *
 * A tombstone also stays in its hash chain until the table is replaced, which is rare for a large table. A lock that is
 * acquired and released among 100,000 held ones would lengthen its chain by hundreds. So new entries go into a small
 * Map, and move to a second one only when the first is full.
 *
 * Invariant: iteration is in insertion order, as in a Map. During an iteration, the caller may delete only the current
 * entry.
 */

/** The inner Map is replaced after this many deletions, and only if there were more deletions than entries to copy. */
const REBUILD_AFTER_DELETIONS = 256;
const RECENT_ENTRIES_MAX = 1_024;

export class ChurnMap<Key, Value> {
  #recent = new Map<Key, Value>();
  #recentDeletions = 0;
  /** The entries that were inserted before all recent ones; null if there are none. */
  #older: Map<Key, Value> | null = null;
  #olderDeletions = 0;

  get size(): number {
    return this.#recent.size + (this.#older?.size ?? 0);
  }

  get(key: Key): Value | undefined {
    const value = this.#recent.get(key);
    return value === undefined ? this.#older?.get(key) : value;
  }

  has(key: Key): boolean {
    return this.#recent.has(key) || this.#older?.has(key) === true;
  }

  set(key: Key, value: Value): this {
    if (this.#older?.has(key)) this.#older.set(key, value);
    else if (this.#recent.set(key, value).size > RECENT_ENTRIES_MAX) this.#promote();
    return this;
  }

  #promote(): void {
    if (this.#older === null) this.#older = this.#recent;
    else for (const [key, value] of this.#recent) this.#older.set(key, value);
    this.#recent = new Map();
    this.#recentDeletions = 0;
  }

  delete(key: Key): boolean {
    if (this.#recent.delete(key)) {
      if (isDueForCopy(this.#recent, ++this.#recentDeletions)) {
        this.#recent = new Map(this.#recent);
        this.#recentDeletions = 0;
      }
      return true;
    }
    if (!this.#older?.delete(key)) return false;
    if (isDueForCopy(this.#older, ++this.#olderDeletions) || this.#older.size === 0) {
      this.#older = this.#older.size === 0 ? null : new Map(this.#older);
      this.#olderDeletions = 0;
    }
    return true;
  }

  clear(): void {
    this.#recent = new Map();
    this.#older = null;
    this.#recentDeletions = 0;
    this.#olderDeletions = 0;
  }

  keys(): MapIterator<Key> {
    return this.#older === null
      ? this.#recent.keys()
      : concat(this.#older, this.#recent, (map) => map.keys());
  }

  values(): MapIterator<Value> {
    return this.#older === null
      ? this.#recent.values()
      : concat(this.#older, this.#recent, (map) => map.values());
  }

  [Symbol.iterator](): MapIterator<[Key, Value]> {
    return this.#older === null
      ? this.#recent.entries()
      : concat(this.#older, this.#recent, (map) => map.entries());
  }
}

function isDueForCopy(map: ReadonlyMap<unknown, unknown>, deletions: number): boolean {
  return deletions > REBUILD_AFTER_DELETIONS && deletions > map.size;
}

function* concat<Key, Value, Item>(
  older: Map<Key, Value>,
  recent: Map<Key, Value>,
  items: (map: Map<Key, Value>) => Iterable<Item>,
): Generator<Item, undefined> {
  yield* items(older);
  // If an insertion has promoted the recent entries in the meantime, they were already visited.
  const first = recent.keys().next();
  if (first.done !== true && !older.has(first.value)) yield* items(recent);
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
