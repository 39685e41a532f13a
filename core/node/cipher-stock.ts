/**
 * Sets up the ciphers for a busy key's next datagrams, several in one go.
 *
 * OpenSSL needs a new cipher for each nonce. A process that has just woken up runs that code from cold processor caches,
 * which takes several times as long as running it again right away. Nonces count up, so the next ones are known.
 *
 * Invariant: `take` hands out each cipher once, and only for the nonce that it was set up with.
 */

import { equalBytes } from '../base/bytes.ts';
import { NONCE_BYTES } from '../wire/seal.ts';

const AT_ONCE = 16;
/** A key counts as busy after this many nonces in a row. So at most a third of all ciphers is set up in vain. */
const BUSY_AFTER = 2 * AT_ONCE;
/** A server may have thousands of clients. Only the stocks that were filled last keep their ciphers. */
const FILLED_MAX = 32;
/** The nonce's counter begins at this byte, with its lowest byte (wire/frame.ts). */
const COUNTER_AT = 4;

const filled = new Set<{ empty(): void }>();

export class CipherStock<Cipher> {
  readonly #setUp: (nonce: Uint8Array) => Cipher;
  /** The nonce that follows the last one. `#ready` has its cipher first. */
  readonly #expected = new Uint8Array(NONCE_BYTES);
  #ready: Cipher[] = [];
  #inARow = 0;

  /** `setUp` must not keep the nonce's bytes. */
  constructor(setUp: (nonce: Uint8Array) => Cipher) {
    this.#setUp = setUp;
  }

  take(nonce: Uint8Array): Cipher {
    if (!equalBytes(nonce, this.#expected)) {
      this.empty();
      this.#expected.set(nonce);
    }
    this.#inARow += 1;
    if (this.#ready.length === 0 && this.#inARow > BUSY_AFTER) this.#fill();
    countUp(this.#expected);
    return this.#ready.shift() ?? this.#setUp(nonce);
  }

  empty(): void {
    this.#ready = [];
    this.#inARow = 0;
    filled.delete(this);
  }

  #fill(): void {
    filled.delete(this);
    if (filled.size >= FILLED_MAX) filled.values().next().value?.empty();
    filled.add(this);
    const nonce = this.#expected.slice();
    for (let count = 0; count < AT_ONCE; count++) {
      this.#ready.push(this.#setUp(nonce));
      countUp(nonce);
    }
  }
}

function countUp(nonce: Uint8Array): void {
  for (let at = COUNTER_AT; at < nonce.length; at++) {
    nonce[at] = (nonce[at] as number) + 1;
    if (nonce[at] !== 0) return;
  }
}
