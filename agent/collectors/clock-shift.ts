/** Puts the times of another process on this one's monotonic clock. */

export interface Reading {
  readonly askedAtMs: number;
  /** What the other clock showed when its process answered. */
  readonly otherMs: number;
  readonly answeredAtMs: number;
}

/**
 * What must be added to the other clock's times. `knownMs` stays if the reading fits it. So processes of one machine,
 * which share their clock, keep their exact times.
 */
export function clockShift({ askedAtMs, otherMs, answeredAtMs }: Reading, knownMs = 0): number {
  const fits = askedAtMs <= otherMs + knownMs && otherMs + knownMs <= answeredAtMs;
  return fits ? knownMs : (askedAtMs + answeredAtMs) / 2 - otherMs;
}
