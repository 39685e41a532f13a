/**
 * Computes the retransmission timeout from measured round-trip times, as specified
 * in RFC 6298, section 2. The caller decides which samples count (Karn's algorithm, section 3).
 *
 * Invariant: the timeout stays within [floor, RESEND_CEILING_MS].
 */

import { assert } from './assert.ts';
import { RESEND_CEILING_MS, RESEND_FLOOR_MS, RESEND_INITIAL_MS } from './limits.ts';

export class RoundTripEstimate {
  readonly #floorMs: number;
  #smoothedMs: number | null = null;
  #variationMs = 0;
  #isRough = false;

  constructor(floorMs = RESEND_FLOOR_MS) {
    this.#floorMs = floorMs;
  }

  /** The smoothed round trip in milliseconds, or null before the first sample. */
  get smoothedMs(): number | null {
    return this.#smoothedMs;
  }

  get timeoutMs(): number {
    if (this.#smoothedMs === null) return RESEND_INITIAL_MS;
    const timeoutMs = this.#smoothedMs + 4 * this.#variationMs;
    return Math.min(
      this.#isRough ? RESEND_INITIAL_MS : RESEND_CEILING_MS,
      Math.max(this.#floorMs, timeoutMs),
    );
  }

  /**
   * Adds a measured round trip. `isRough` marks a sample that may include other delays: it is used only until the first
   * exact sample arrives.
   */
  sample(roundTripMs: number, isRough = false): void {
    assert(roundTripMs >= 0, () => `negative round-trip time: ${roundTripMs} ms`);
    if (isRough && this.#smoothedMs !== null) return;
    if (this.#smoothedMs === null || this.#isRough) {
      this.#isRough = isRough;
      this.#smoothedMs = roundTripMs;
      this.#variationMs = roundTripMs / 2;
      return;
    }
    // β = 1/4 before α = 1/8, each with the old smoothed value (rule 2.3).
    this.#variationMs = (3 / 4) * this.#variationMs + (1 / 4) * Math.abs(this.#smoothedMs - roundTripMs);
    this.#smoothedMs = (7 / 8) * this.#smoothedMs + (1 / 8) * roundTripMs;
  }
}
