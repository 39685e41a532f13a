/**
 * Measures how long the clients' writes stood still around the last faults: the longest time between two
 * acknowledgements. Faults that overlap count as one, since the history does not show which of them held a write up.
 *
 * This is the measure of the scenarios (clients/tally.ts), taken while the lab runs, which keeps no list of its writes.
 */

import type { FaultView, StandstillView } from '../../agent/api.ts';
import { faultWords } from '../../agent/faults/describe.ts';
import { folded } from '../../agent/faults/plan/sides.ts';

export class Standstill {
  #isHurt = false;
  /** Whether a fault is in force, or no write was acknowledged since it ended. */
  #isOpen = false;
  /** The faults since it is open, in words, by id. */
  readonly #faults = new Map<string, string>();
  #wroteAtMs: number | null = null;
  /** Null: there was no fault yet, or no write was acknowledged since the last one began. */
  longestMs: number | null = null;
  /** What came of the last faults that are over; null: none is. */
  last: StandstillView | null = null;

  /** Takes in the faults that are in force now. */
  see(faults: readonly FaultView[]): void {
    this.#isHurt = faults.length > 0;
    if (this.#isHurt && !this.#isOpen) {
      this.#isOpen = true;
      this.longestMs = null;
      this.#faults.clear();
    }
    for (const fault of folded(faults)) this.#faults.set(fault.id, faultWords(fault));
  }

  /** Takes in that a write was acknowledged at this time of a monotonic clock. */
  wrote(atMs: number): void {
    if (this.#isOpen && this.#wroteAtMs !== null) {
      this.longestMs = Math.max(this.longestMs ?? 0, atMs - this.#wroteAtMs);
    }
    this.#wroteAtMs = atMs;
    if (!this.#isOpen || this.#isHurt) return;
    this.#isOpen = false;
    this.last = {
      ms: Math.round(this.longestMs ?? 0),
      faults: [...this.#faults.keys()],
      what: [...this.#faults.values()].join(', '),
    };
  }
}
