/**
 * Limits the memory of key listings. A listing is one snapshot, so it stays in memory until the client has read all of
 * it.
 */

import { problem } from '../http/problem.ts';

/**
 * The limit on the total size of the large listings in flight. A request that exceeds it gets 503, unless it is the
 * oldest.
 */
const TOTAL_BYTES_MAX = 64 * 1_048_576;
/** A listing up to this size is neither counted nor refused. */
const SMALL_LISTING_BYTES_MAX = 262_144;

export class Listings {
  /** The size of each large listing, keyed by its request's signal, oldest first. */
  readonly #largeListings = new Map<AbortSignal, number>();

  /**
   * Accounts for a listing until the signal aborts. Throws if the total is too large, except for the oldest listing,
   * which may have any size.
   */
  account(signal: AbortSignal, bytes: number): void {
    if (bytes <= SMALL_LISTING_BYTES_MAX || signal.aborted) return;
    if (!this.#largeListings.has(signal))
      signal.addEventListener('abort', () => this.#largeListings.delete(signal));
    this.#largeListings.set(signal, bytes);
    const [oldest] = this.#largeListings.keys();
    const total = [...this.#largeListings.values()].reduce((sum, item) => sum + item, 0);
    if (total > TOTAL_BYTES_MAX && signal !== oldest)
      throw problem('too-busy', 'Too many large listings are in flight');
  }
}
