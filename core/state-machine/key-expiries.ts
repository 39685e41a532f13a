/**
 * When keys with a TTL expire, in the cluster's time. Only an `expire-keys` entry deletes them, so all replicas delete
 * the same keys at the same revision.
 *
 * Invariant: after each command, every key here exists and has not changed since it got its TTL.
 */

import { ChurnMap } from '../base/churn.ts';
import { KEYS_EXPIRED_AT_ONCE } from '../base/limits.ts';
import type { Listing } from '../base/steps.ts';
import type { KvChange } from './commands.ts';
import type { KeyExpiryImage } from './image.ts';
import { SortedNames } from './sorted-names.ts';

/** The digits of Number.MAX_SAFE_INTEGER. With this width, times sort as strings as they do as numbers. */
const TIME_DIGITS = 16;

const sortKey = ({ atMs, key }: KeyExpiryImage): string => String(atMs).padStart(TIME_DIGITS, '0') + key;

export class KeyExpiries {
  readonly #byKey = new ChurnMap<string, KeyExpiryImage>();
  readonly #byTime = new SortedNames();

  /** When the next key expires; Infinity if no key has a TTL. */
  get dueAtMs(): number {
    if (this.#byKey.size > 0) for (const { atMs } of this.#inOrder()) return atMs;
    return Number.POSITIVE_INFINITY;
  }

  /** When this key expires; null if it has no TTL. */
  atMs(key: string): number | null {
    return this.#byKey.get(key)?.atMs ?? null;
  }

  set(expiry: KeyExpiryImage): void {
    this.#clear(expiry.key);
    this.#byKey.set(expiry.key, expiry);
    this.#byTime.add(sortKey(expiry));
  }

  /** A later change of a key removes its TTL. */
  clearChanged(changes: readonly KvChange[]): void {
    if (this.#byKey.size === 0) return;
    for (const { key, revision } of changes)
      if ((this.#byKey.get(key)?.revision ?? revision) < revision) this.#clear(key);
  }

  /** The keys that have expired at this time, up to the number that one `expire-keys` entry may delete. */
  expiredKeys(timeMs: number): string[] {
    const keys: string[] = [];
    for (const { key, atMs } of this.#inOrder()) {
      if (atMs > timeMs || keys.length === KEYS_EXPIRED_AT_ONCE) break;
      keys.push(key);
    }
    return keys;
  }

  /** The expiries in time order. The listing is valid until the next change. */
  image(): Listing<KeyExpiryImage> {
    return { length: this.#byKey.size, [Symbol.iterator]: () => this.#inOrder() };
  }

  *#inOrder(): Generator<KeyExpiryImage> {
    for (const timeAndKey of this.#byTime.from(''))
      yield this.#byKey.get(timeAndKey.slice(TIME_DIGITS)) as KeyExpiryImage;
  }

  #clear(key: string): void {
    const expiry = this.#byKey.get(key);
    if (expiry === undefined) return;
    this.#byKey.delete(key);
    this.#byTime.remove(sortKey(expiry));
  }
}
