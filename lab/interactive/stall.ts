/**
 * Measures the write stall of the latest faults: the longest gap between two acknowledged writes. Overlapping faults
 * count as one, because the history does not show which of them delayed a write.
 *
 * This is the measure of clients/tally.ts, computed incrementally because the lab keeps no list of its writes.
 */

import type { FaultView, StallView } from '../../agent/api.ts';
import { requestedFaults } from '../../agent/faults/as-requested.ts';
import { describeFault } from '../../agent/faults/describe.ts';

/** The workload writes many times a second, so a longer gap is a stall. */
const STALL_MS_MIN = 1_000;

export class StallMeter {
  #hasActiveFault = false;
  /** True from the start of a fault until the first acknowledged write after its end. */
  #isMeasuring = false;
  /** Descriptions of the faults in the current measurement, by id. */
  readonly #faults = new Map<string, string>();
  #lastWriteAtMs: number | null = null;
  /** Null before the first fault, and until a write is acknowledged after the latest fault started. */
  longestMs: number | null = null;
  /** The last completed measurement, if any. */
  last: StallView | null = null;

  /** Records the currently active faults. */
  observe(faults: readonly FaultView[]): void {
    this.#hasActiveFault = faults.length > 0;
    if (this.#hasActiveFault && !this.#isMeasuring) {
      this.#isMeasuring = true;
      this.longestMs = null;
      this.#faults.clear();
    }
    for (const fault of requestedFaults({ faults })) this.#faults.set(fault.id, describeFault(fault));
  }

  /** The length of the stall in progress, whatever its cause, or null if writes succeed. */
  ongoingMs(nowMs: number): number | null {
    const gapMs = Math.round(nowMs - (this.#lastWriteAtMs ?? nowMs));
    return gapMs < STALL_MS_MIN ? null : gapMs;
  }

  /** Records an acknowledged write at `atMs` on a monotonic clock. */
  recordWrite(atMs: number): void {
    if (this.#isMeasuring && this.#lastWriteAtMs !== null) {
      this.longestMs = Math.max(this.longestMs ?? 0, atMs - this.#lastWriteAtMs);
    }
    this.#lastWriteAtMs = atMs;
    if (!this.#isMeasuring || this.#hasActiveFault) return;
    this.#isMeasuring = false;
    this.last = {
      ms: Math.round(this.longestMs ?? 0),
      faults: [...this.#faults.keys()],
      what: [...this.#faults.values()].join(', '),
    };
  }
}
