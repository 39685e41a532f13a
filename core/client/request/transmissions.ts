/**
 * Remembers the transmissions of one request. It keeps the newest ones, and of the older ones only whether any may have
 * been begun.
 */

import { SENT_TIMES_KEPT } from '../../base/limits.ts';
import type { Address } from '../../transport/interface.ts';

export interface Transmission {
  readonly at: number;
  readonly to: Address;
  readonly small: boolean;
  /**
   * True if the client had never heard from this server. The answer may then have waited for the hello, or for the
   * server to start.
   */
  readonly first: boolean;
  /** True if it left at once and whole. Then only the network and the server can make its answer late. */
  readonly isTimely: boolean;
  /** True if every part of the message has arrived. */
  isDelivered: boolean;
  /** True if this attempt certainly did not begin the request: a server refused it, or it was never sent. */
  isRefused: boolean;
}

export class Transmissions {
  /** The newest attempts, and the number of the first one kept. */
  readonly #newest: Transmission[] = [];
  #first = 1;
  /** True if an attempt that is no longer kept was not refused. */
  #isOldInDoubt = false;

  add(transmission: Transmission): void {
    this.#newest.push(transmission);
    if (this.#newest.length <= SENT_TIMES_KEPT) return;
    const { isRefused } = this.#newest.shift() as Transmission;
    this.#isOldInDoubt ||= !isRefused;
    this.#first++;
  }

  /** The attempt with this number; undefined if it is unknown or too old. */
  get(attempt: number): Transmission | undefined {
    return this.#newest[attempt - this.#first];
  }

  /** True if any attempt may have been begun. */
  get inDoubt(): boolean {
    return this.#isOldInDoubt || this.#newest.some(({ isRefused }) => !isRefused);
  }
}
