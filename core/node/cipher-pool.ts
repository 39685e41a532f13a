/**
 * Precomputes the ciphers for a busy key's next datagrams, in batches.
 *
 * OpenSSL needs a new cipher for each nonce. A process that has just woken up runs that code with cold CPU caches,
 * which takes several times as long as running it again right away. Nonces are counters, so the next ones are known.
 *
 * Invariant: `take` returns each cipher once, and only for the nonce with which it was created.
 */

import { equalBytes } from '../base/bytes.ts';
import { NONCE_BYTES } from '../wire/seal.ts';

const BATCH_SIZE = 16;
/** A key counts as busy after this many consecutive nonces, so at most a third of all ciphers are wasted. */
const BUSY_AFTER = 2 * BATCH_SIZE;
/** A server may have thousands of clients. Only the most recently filled pools keep their ciphers. */
const FILLED_MAX = 32;
/** The nonce's counter begins at this byte, with its lowest byte (wire/frame.ts). */
const COUNTER_AT = 4;

const filled = new Set<{ empty(): void }>();

export class CipherPool<Cipher> {
  readonly #setUp: (nonce: Uint8Array) => Cipher;
  /** The nonce that follows the last one. `#ready` has its cipher first. */
  readonly #expected = new Uint8Array(NONCE_BYTES);
  #ready: Cipher[] = [];
  #consecutive = 0;

  /** `setUp` must not keep the nonce's bytes. */
  constructor(setUp: (nonce: Uint8Array) => Cipher) {
    this.#setUp = setUp;
  }

  take(nonce: Uint8Array): Cipher {
    if (!equalBytes(nonce, this.#expected)) {
      this.empty();
      this.#expected.set(nonce);
    }
    this.#consecutive += 1;
    if (this.#ready.length === 0 && this.#consecutive > BUSY_AFTER) this.#fill();
    increment(this.#expected);
    return this.#ready.shift() ?? this.#setUp(nonce);
  }

  empty(): void {
    this.#ready = [];
    this.#consecutive = 0;
    filled.delete(this);
  }

  #fill(): void {
    filled.delete(this);
    if (filled.size >= FILLED_MAX) filled.values().next().value?.empty();
    filled.add(this);
    const nonce = this.#expected.slice();
    for (let count = 0; count < BATCH_SIZE; count++) {
      this.#ready.push(this.#setUp(nonce));
      increment(nonce);
    }
  }
}

function increment(nonce: Uint8Array): void {
  for (let at = COUNTER_AT; at < nonce.length; at++) {
    nonce[at] = (nonce[at] as number) + 1;
    if (nonce[at] !== 0) return;
  }
}
