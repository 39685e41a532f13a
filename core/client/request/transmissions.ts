/**
 * Records the attempts of one request. It keeps the newest ones. Of older ones it remembers only whether a server may
 * have started to execute any.
 */

import { pushed } from '../../base/arrays.ts';
import { SENT_TIMES_KEPT } from '../../base/limits.ts';
import type { Address } from '../../transport/interface.ts';

export interface Transmission {
  readonly sentAt: number;
  readonly to: Address;
  /** Its number among the attempts of all the client's requests. */
  readonly order: number;
  /** The load of the client's window then; 0 for a retransmission, since those ahead of it may be lost too. */
  readonly load: number;
  /** The window's `busyMs` then. */
  readonly busyMs: number;
  readonly isSmall: boolean;
  /** True if this server had never responded. The round trip may then include the handshake or the server's startup. */
  readonly isFirstContact: boolean;
  /**
   * True if it was sent immediately in one datagram, so that only the network and the server can delay the response.
   */
  readonly isImmediate: boolean;
  /** True if every fragment was delivered. */
  isDelivered: boolean;
  /** When the last fragment was delivered; until then, `sentAt`. */
  deliveredAt: number;
  /** True once it has given a round-trip sample. */
  isMeasured: boolean;
  /** True if a server refused this attempt, or it was never sent. */
  isRefused: boolean;
  /** True if the transport may deliver it twice. A refusal then covers only one of the copies. */
  isRepeated: boolean;
}

const mayHaveStarted = ({ isRefused, isRepeated }: Transmission): boolean => !isRefused || isRepeated;

/** Whether the transport may send an attempt again. After a refusal it must not, since the caller may rely on that. */
export function allowRepeat(transmission: Transmission): boolean {
  if (transmission.isRefused) return false;
  transmission.isRepeated = true;
  return true;
}

export class Transmissions {
  /** The newest attempts, and the number of the first one kept. */
  #newest: Transmission[] = [];
  #firstAttempt = 1;
  /** True if an evicted attempt may have been started. */
  #isEvictedIndefinite = false;

  /** The number of attempts so far, which is also the number of the latest one. */
  get count(): number {
    return this.#firstAttempt + this.#newest.length - 1;
  }

  get latest(): Transmission {
    return this.#newest.at(-1) as Transmission;
  }

  add(transmission: Transmission): void {
    this.#newest = pushed(this.#newest, transmission);
    if (this.#newest.length <= SENT_TIMES_KEPT) return;
    const evicted = this.#newest.shift() as Transmission;
    this.#isEvictedIndefinite ||= mayHaveStarted(evicted);
    this.#firstAttempt++;
  }

  /** The attempt with this number; undefined if it is unknown or too old. */
  get(attempt: number): Transmission | undefined {
    return this.#newest[attempt - this.#firstAttempt];
  }

  /** True if any attempt may have been started. */
  get isIndefinite(): boolean {
    return this.#isEvictedIndefinite || this.#newest.some(mayHaveStarted);
  }
}
