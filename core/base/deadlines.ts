/** A priority queue of keys by deadline (a binary heap), so that a periodic check visits only the keys that are due. */

import { ChurnMap } from './churn.ts';

interface Item<Key> {
  readonly key: Key;
  at: number;
  position: number;
}

export class Deadlines<Key> {
  #heap: Item<Key>[] = [];
  readonly #items = new ChurnMap<Key, Item<Key>>();

  /** The earliest deadline; Infinity if there is none. */
  get nextAt(): number {
    return this.#heap[0]?.at ?? Number.POSITIVE_INFINITY;
  }

  /** Makes a key due at this time, unless it is due earlier. Infinity means never. */
  add(key: Key, at: number): void {
    let item = this.#items.get(key);
    if (at >= (item?.at ?? Number.POSITIVE_INFINITY)) return;
    if (item === undefined) {
      item = { key, at, position: this.#heap.length };
      this.#items.set(key, item);
      this.#heap.push(item);
    }
    item.at = at;
    this.#settle(item);
  }

  delete(key: Key): void {
    const item = this.#items.get(key);
    if (item === undefined) return;
    this.#items.delete(key);
    const last = this.#heap.at(-1) as Item<Key>;
    this.#swap(item, last);
    this.#heap.pop();
    if (last !== item) this.#settle(last);
  }

  /** Removes and returns the keys that are due, earliest first. */
  takeDue(now: number, countMax = Number.POSITIVE_INFINITY): Key[] {
    const keys: Key[] = [];
    while (this.nextAt <= now && keys.length < countMax) {
      const { key } = this.#heap[0] as Item<Key>;
      this.delete(key);
      keys.push(key);
    }
    return keys;
  }

  clear(): void {
    this.#heap = [];
    this.#items.clear();
  }

  /** Moves an item up or down until the heap is in order. */
  #settle(item: Item<Key>): void {
    for (;;) {
      const parent = item.position === 0 ? undefined : this.#heap[(item.position - 1) >> 1];
      const left = this.#heap[2 * item.position + 1];
      const right = this.#heap[2 * item.position + 2];
      const child = left !== undefined && right !== undefined && right.at < left.at ? right : left;
      if (parent !== undefined && item.at < parent.at) this.#swap(item, parent);
      else if (child !== undefined && child.at < item.at) this.#swap(item, child);
      else return;
    }
  }

  #swap(a: Item<Key>, b: Item<Key>): void {
    [a.position, b.position] = [b.position, a.position];
    this.#heap[a.position] = a;
    this.#heap[b.position] = b;
  }
}
