/**
 * Computes the retransmission timeout from measured round-trip times, as specified
 * in RFC 6298, section 2. The caller decides which samples count (Karn's algorithm, section 3).
 *
 * Invariant: the timeout stays within [floor, RESEND_CEILING_MS].
 */

import { assert } from './assert.ts';
import { RESEND_CEILING_MS, RESEND_FLOOR_MS, RESEND_INITIAL_MS } from './limits.ts';
import { SmoothedTime } from './smoothing.ts';

export class RoundTripEstimate {
  readonly #floorMs: number;
  #time = new SmoothedTime();
  #isRough = false;

  constructor(floorMs = RESEND_FLOOR_MS) {
    this.#floorMs = floorMs;
  }

  /** The smoothed round trip in milliseconds, or null before the first sample. */
  get smoothedMs(): number | null {
    return this.#time.meanMs;
  }

  get timeoutMs(): number {
    if (this.#time.meanMs === null) return RESEND_INITIAL_MS;
    const timeoutMs = this.#time.meanMs + 4 * this.#time.variationMs;
    return Math.min(
      this.#isRough ? RESEND_INITIAL_MS : RESEND_CEILING_MS,
      Math.max(this.#floorMs, timeoutMs),
    );
  }

  /**
   * Adds a measured round trip. `isRough` marks a sample that may include other delays: it can only lower the
   * estimate. An estimate from rough samples alone is replaced by the first exact one.
   */
  sample(roundTripMs: number, isRough = false): void {
    assert(roundTripMs >= 0, () => `negative round-trip time: ${roundTripMs} ms`);
    if (isRough && roundTripMs >= (this.#time.meanMs ?? Number.POSITIVE_INFINITY)) return;
    if (this.#isRough) this.#time = new SmoothedTime();
    this.#isRough = isRough && this.#time.meanMs === null;
    this.#time.sample(roundTripMs);
  }
}
