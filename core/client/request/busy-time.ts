/** Measures how long the program's own work keeps the event loop from reading responses. */

import type { Clock, Timer } from '../../base/ports.ts';

const TICK_MS = 20;
/** An interval between two ticks that is longer than this counts as busy. */
const INTERVAL_MS_MAX = 2 * TICK_MS;

export class BusyTime {
  readonly #clock: Clock;
  #timer: Timer | null = null;
  #tickedAt = 0;
  #earlierMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The total so far. It grows only between `start` and `stop`. */
  get ms(): number {
    const intervalMs = this.#timer === null ? 0 : this.#clock.now() - this.#tickedAt;
    return this.#earlierMs + (intervalMs > INTERVAL_MS_MAX ? intervalMs : 0);
  }

  start(): void {
    if (this.#timer !== null) return;
    this.#tickedAt = this.#clock.now();
    this.#timer = this.#clock.after(TICK_MS, () => {
      this.stop();
      this.start();
    });
  }

  stop(): void {
    this.#earlierMs = this.ms;
    this.#timer?.cancel();
    this.#timer = null;
  }
}
