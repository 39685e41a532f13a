/**
 * The timer for Raft's and the housekeeping's next deadline. It measures its own delay, since a lagging event loop
 * needs a longer election timeout.
 */

import type { Clock, Timer } from '../../base/ports.ts';

const LAG_REMEMBERED_MS = 3_000;

export interface TickerOptions {
  /** The time at which the next tick is due. */
  readonly nextAt: () => number;
  readonly tick: () => void;
}

export class Ticker {
  readonly #clock: Clock;
  readonly #options: TickerOptions;
  /** The recent delays that no later one has exceeded, longest first. */
  #lags: readonly { readonly lagMs: number; readonly until: number }[] = [];
  #timer: Timer | null = null;
  #timerAt = Number.POSITIVE_INFINITY;

  constructor(clock: Clock, options: TickerOptions) {
    this.#clock = clock;
    this.#options = options;
  }

  /** The timer's longest recent delay. */
  get lagMs(): number {
    const now = this.#clock.now();
    return this.#lags.find(({ until }) => now < until)?.lagMs ?? 0;
  }

  /** Call this when the due time may have changed. */
  schedule(): void {
    const at = this.#options.nextAt();
    const clock = this.#clock;
    if (this.#timer !== null && Math.abs(at - this.#timerAt) < 1) return;
    // A shorter timeout can move the due time into the past, which is no lag of the event loop.
    const expectedAt = Math.max(at, clock.now());
    this.#timer?.cancel();
    this.#timerAt = at;
    this.#timer = clock.after(Math.max(1, at - clock.now()), () => {
      this.#timer = null;
      const now = clock.now();
      const lagMs = Math.max(0, now - expectedAt);
      const longer = this.#lags.filter((lag) => lag.lagMs > lagMs && now < lag.until);
      this.#lags = [...longer, { lagMs, until: now + LAG_REMEMBERED_MS }];
      // Run one more turn before the tick. If the event loop was blocked, heartbeats may be waiting, and Raft must see
      // them before it starts an election.
      clock.soon(this.#options.tick);
    });
  }

  cancel(): void {
    this.#timer?.cancel();
  }
}
