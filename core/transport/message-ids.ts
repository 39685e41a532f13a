/** Generates the ids of fragmented messages. An id is unique within its sender's boot. */

import type { Entropy } from '../base/ports.ts';

export class MessageIds {
  readonly #entropy: Entropy;
  #lastId = 0;

  constructor(entropy: Entropy) {
    this.#entropy = entropy;
  }

  next(): number {
    return ++this.#lastId;
  }

  /** Returns an id that cannot be guessed and that `next` never reaches. Only the message's receiver learns it. */
  secret(): number {
    const word = (bits: number): number => Math.floor(this.#entropy.fraction() * 2 ** bits);
    return 2 ** 52 + word(20) * 2 ** 32 + word(32);
  }
}
