/**
 * Replay protection: a sliding bitmap of the counters received from one sender (RFC 6479).
 *
 * Invariants:
 * - Each counter is accepted at most once.
 * - Counters at or below highest - REPLAY_WINDOW are refused, since the bitmap no longer covers them.
 * - A counter is marked only after its datagram proved authentic.
 */

import { assert } from '../base/assert.ts';
import { REPLAY_WINDOW } from '../base/limits.ts';

// One word more than the window, so that sliding clears whole words and never a bit of the window (RFC 6479 §3).
const WORDS = REPLAY_WINDOW / 32 + 1;

export class ReplayWindow {
  readonly #words = new Int32Array(WORDS);
  #highest: number;

  /** All counters up to `highest` count as seen. */
  constructor(highest = 0) {
    this.#highest = highest;
    if (highest === 0) return;
    this.#words.fill(-1);
    this.#words[wordOf(highest)] = (2 << (highest % 32)) - 1;
  }

  get highest(): number {
    return this.#highest;
  }

  /** Returns true if `counter` is new and in the window. Changes nothing, so call it before opening the seal. */
  fresh(counter: number): boolean {
    if (counter > this.#highest) return true;
    if (counter + REPLAY_WINDOW <= this.#highest || counter < 1) return false;
    return ((this.#words[wordOf(counter)] as number) & (1 << (counter % 32))) === 0;
  }

  /** Marks `counter` as seen; it must be fresh. */
  mark(counter: number): void {
    assert(
      this.fresh(counter),
      () => `counter ${counter} is a replay or outside the window ending at ${this.#highest}`,
    );
    if (counter > this.#highest) {
      const from = Math.floor(this.#highest / 32);
      const steps = Math.min(Math.floor(counter / 32) - from, WORDS);
      for (let step = 1; step <= steps; step++) this.#words[(from + step) % WORDS] = 0;
      this.#highest = counter;
    }
    const word = wordOf(counter);
    this.#words[word] = (this.#words[word] as number) | (1 << (counter % 32));
  }
}

function wordOf(counter: number): number {
  return Math.floor(counter / 32) % WORDS;
}
