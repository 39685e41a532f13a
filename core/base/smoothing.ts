/** The exponentially weighted moving average of RFC 6298, section 2, which every estimate of a time or a rate uses. */

/** Moves an average towards a sample by `gain`. The first sample, for which `average` is null, replaces it. */
export function smooth(average: number | null, sample: number, gain = 1 / 8): number {
  return average === null ? sample : average + gain * (sample - average);
}

/** A smoothed duration in milliseconds, with its mean deviation. */
export class SmoothedTime {
  /** Null before the first sample. */
  meanMs: number | null = null;
  variationMs = 0;

  sample(ms: number): void {
    // The variation is measured against the old mean (rule 2.3).
    this.variationMs =
      this.meanMs === null ? ms / 2 : smooth(this.variationMs, Math.abs(this.meanMs - ms), 1 / 4);
    this.meanMs = smooth(this.meanMs, ms);
  }
}
