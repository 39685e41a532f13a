/** A latency histogram of constant size. Its buckets are 1 % wide, and cover 1 µs to more than an hour. */

const MIN_MS = 0.001;
const GROWTH = 1.01;
const BUCKETS = 2_300;

export class Latencies {
  count = 0;
  #maxMs = 0;
  readonly #buckets = new Float64Array(BUCKETS);

  add(latencyMs: number): void {
    const bucket = Math.ceil(Math.log(Math.max(latencyMs, MIN_MS) / MIN_MS) / Math.log(GROWTH));
    this.#buckets[Math.min(bucket, BUCKETS - 1)]! += 1;
    this.#maxMs = Math.max(this.#maxMs, latencyMs);
    this.count += 1;
  }

  /** The nearest-rank percentile, at most 1 % too high. */
  percentileMs(percent: number): number {
    let remaining = Math.ceil((this.count * percent) / 100);
    const bucket = this.#buckets.findIndex((count) => {
      remaining -= count;
      return remaining <= 0;
    });
    return Math.min(this.#maxMs, MIN_MS * GROWTH ** bucket);
  }
}
