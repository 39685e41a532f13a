/** Estimates the offset between another process's monotonic clock and the local one. */

export interface Reading {
  readonly askedAtMs: number;
  /** The other process's clock at the time of its response. */
  readonly otherMs: number;
  readonly answeredAtMs: number;
}

/**
 * Returns the offset to add to the other clock's times. The previous offset is kept if it is consistent with the
 * reading, so processes that share a machine's clock keep their exact times.
 */
export function clockShift({ askedAtMs, otherMs, answeredAtMs }: Reading, knownMs = 0): number {
  const fits = askedAtMs <= otherMs + knownMs && otherMs + knownMs <= answeredAtMs;
  return fits ? knownMs : (askedAtMs + answeredAtMs) / 2 - otherMs;
}
