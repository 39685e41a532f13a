/** Remembers when a counter has grown, so that a counter at rest costs nothing. */

export class Counter {
  readonly #keepMs: number;
  readonly #steps: { readonly atMs: number; readonly by: number }[] = [];
  #value: number | null = null;

  constructor(keepMs: number) {
    this.#keepMs = keepMs;
  }

  /** The first value is only the baseline, and so is one with `counts` false. */
  observe(value: number, atMs: number, counts = true): void {
    if (counts && this.#value !== null && value > this.#value) {
      this.#steps.push({ atMs, by: value - this.#value });
      while ((this.#steps[0]?.atMs ?? atMs) < atMs - this.#keepMs) this.#steps.shift();
    }
    this.#value = value;
  }

  increase(sinceMs: number): number {
    return this.#steps.reduce((sum, { atMs, by }) => (atMs > sinceMs ? sum + by : sum), 0);
  }

  /** The time of its first growth after `sinceMs`, or Infinity. */
  firstAfter(sinceMs: number): number {
    return this.#steps.find(({ atMs }) => atMs > sinceMs)?.atMs ?? Infinity;
  }

  /** The time from its first growth after `sinceMs` to its last, which tells a steady growth from one burst. */
  spanMs(sinceMs: number): number {
    return Math.max(0, (this.#steps.at(-1)?.atMs ?? 0) - this.firstAfter(sinceMs));
  }
}

/** The recent values of a gauge. */
export class Gauge {
  readonly #keepMs: number;
  readonly #samples: { readonly atMs: number; readonly value: number }[] = [];

  constructor(keepMs: number) {
    this.#keepMs = keepMs;
  }

  observe(value: number, atMs: number): void {
    this.#samples.push({ atMs, value });
    while ((this.#samples[0]?.atMs ?? atMs) < atMs - this.#keepMs) this.#samples.shift();
  }

  valueAt(timeMs: number): number | undefined {
    return this.#samples.findLast(({ atMs }) => atMs <= timeMs)?.value;
  }

  /** The values after `sinceMs`. There are none unless they span `spanMsMin`. */
  values(sinceMs: number, spanMsMin = 0): number[] {
    const recent = this.#samples.filter(({ atMs }) => atMs > sinceMs);
    const spanMs = (recent.at(-1)?.atMs ?? 0) - (recent[0]?.atMs ?? 0);
    return spanMs < spanMsMin ? [] : recent.map(({ value }) => value);
  }
}
