/** Raft's tick timer. It measures its own delay, since a lagging event loop needs a longer election timeout. */

import type { Clock, Timer } from '../../base/ports.ts';
import { RecentSamples } from './timing.ts';

export interface TickerOptions {
  /** The time at which the next tick is due. */
  readonly nextAt: () => number;
  readonly tick: () => void;
}

export class Ticker {
  readonly #clock: Clock;
  readonly #options: TickerOptions;
  readonly #lag = new RecentSamples();
  #timer: Timer | null = null;
  #timerAt = Number.POSITIVE_INFINITY;

  constructor(clock: Clock, options: TickerOptions) {
    this.#clock = clock;
    this.#options = options;
  }

  /** The p99 of the timer's recent delays. */
  get lagMs(): number {
    return this.#lag.p99;
  }

  /** Call this when the due time may have changed. */
  schedule(): void {
    const at = this.#options.nextAt();
    if (this.#timer !== null && (at === this.#timerAt || Math.abs(at - this.#timerAt) < 1)) return;
    const clock = this.#clock;
    // A shorter timeout can move the due time into the past, which is no lag of the event loop.
    const expectedAt = Math.max(at, clock.now());
    this.#timer?.cancel();
    this.#timerAt = at;
    this.#timer = clock.after(Math.max(1, at - clock.now()), () => {
      this.#timer = null;
      this.#lag.add(Math.max(0, clock.now() - expectedAt));
      // Run one more turn before the tick. If the event loop was blocked, heartbeats may be waiting, and Raft must see
      // them before it starts an election.
      clock.soon(this.#options.tick);
    });
  }

  cancel(): void {
    this.#timer?.cancel();
  }
}
