/** The timer for Raft's and the housekeeping's next deadline. Any time by which the server misses it is a pause. */

import type { Timer } from '../../base/ports.ts';
import type { Raft } from '../../raft/raft.ts';
import type { RealTime } from '../pause-aware-clock.ts';

export class Ticker {
  readonly #clock: RealTime;
  readonly #raft: Pick<Raft, 'recordPause'>;
  readonly #tick: () => void;
  #timer: Timer | null = null;
  #timerAt = Number.POSITIVE_INFINITY;
  #expectedAt = Number.POSITIVE_INFINITY;

  constructor(clock: RealTime, raft: Pick<Raft, 'recordPause'>, tick: () => void) {
    this.#clock = clock;
    this.#raft = raft;
    this.#tick = tick;
  }

  /** Call this before judging any peer's silence, since a message may wake the server before the overdue timer does. */
  recordPause(): void {
    this.#raft.recordPause(this.#expectedAt, this.#clock.now());
  }

  /** Call this when the due time may have changed. */
  schedule(at: number): void {
    if (this.#timer !== null && Math.abs(at - this.#timerAt) < 1) return;
    const clock = this.#clock;
    this.recordPause();
    // A shorter timeout can move the due time into the past, which is no pause.
    this.#expectedAt = Math.max(at, clock.now());
    this.#timer?.cancel();
    this.#timerAt = at;
    this.#timer = clock.after(Math.max(1, at - clock.now()), () => {
      this.#timer = null;
      // Run one more turn before the tick. If the event loop was blocked, heartbeats may be waiting, and Raft must see
      // them before it starts an election.
      clock.soon(this.#tick);
    });
  }

  cancel(): void {
    this.#timer?.cancel();
  }
}
