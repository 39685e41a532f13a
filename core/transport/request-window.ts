/**
 * Assigns sequence numbers to a session's requests, and limits how many are in flight.
 *
 * Invariants:
 * - Sequence numbers increase by one and are never reused.
 * - Every open sequence number is in [answeredBelow, answeredBelow + SESSION_WINDOW). The server's table covers exactly
 *   this range.
 */

import { assert } from '../base/assert.ts';
import { SESSION_WINDOW } from '../base/limits.ts';

export class SequenceWindow {
  #next = 1;
  #answeredBelow = 1;
  /** True at index sequence % SESSION_WINDOW if the sequence is open. No two sequences in the window share an index. */
  readonly #open: boolean[] = Array(SESSION_WINDOW).fill(false);
  #openCount = 0;

  /** All requests below this sequence number are completed or abandoned. It is at least 1. */
  get answeredBelow(): number {
    return this.#answeredBelow;
  }

  get openCount(): number {
    return this.#openCount;
  }

  /** How many more requests may start before the oldest open one completes. */
  get room(): number {
    return this.#answeredBelow + SESSION_WINDOW - this.#next;
  }

  /** Returns the sequence for a new request. */
  begin(): number {
    assert(this.room > 0, () => `the window of ${SESSION_WINDOW} requests is full`);
    const sequence = this.#next++;
    this.#open[sequence % SESSION_WINDOW] = true;
    this.#openCount++;
    return sequence;
  }

  /** Call this when the request has a response, or was abandoned and will never be retransmitted. */
  finish(sequence: number): void {
    const isOpen = sequence >= this.#answeredBelow && this.#open[sequence % SESSION_WINDOW] === true;
    assert(isOpen, () => `request ${sequence} finished twice`);
    this.#open[sequence % SESSION_WINDOW] = false;
    this.#openCount--;
    while (this.#answeredBelow < this.#next && this.#open[this.#answeredBelow % SESSION_WINDOW] !== true) {
      this.#answeredBelow++;
    }
  }
}
