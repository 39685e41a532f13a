/** Estimates the offset between another process's monotonic clock and the local one. */

export interface ClockReading {
  readonly sentAtMs: number;
  /** The other process's clock at the time of its response. */
  readonly otherMs: number;
  readonly receivedAtMs: number;
}

/**
 * Returns the offset to add to the other clock's times. The previous offset is kept if it is consistent with the
 * reading, so processes that share a machine's clock keep their exact times.
 */
export function clockShift({ sentAtMs, otherMs, receivedAtMs }: ClockReading, previousShiftMs = 0): number {
  const isConsistent = sentAtMs <= otherMs + previousShiftMs && otherMs + previousShiftMs <= receivedAtMs;
  return isConsistent ? previousShiftMs : (sentAtMs + receivedAtMs) / 2 - otherMs;
}
