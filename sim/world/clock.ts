/**
 * The monotonic clock of one simulated process. It has its own rate and origin, and stops while the machine is
 * suspended.
 */

import type { Clock, Timer } from '../../core/base/ports.ts';
import type { Events, Life } from './events.ts';

const NO_TIMER: Timer = { cancel: () => {} };

export class DriftingClock implements Clock {
  readonly #events: Events;
  readonly #life: Life;
  readonly #rate: number;
  readonly #origin: number;

  /** `rate`: how many milliseconds pass on this clock in one simulated millisecond. */
  constructor(events: Events, life: Life, options = { rate: 1, origin: 0 }) {
    this.#events = events;
    this.#life = life;
    this.#rate = options.rate;
    this.#origin = options.origin;
  }

  now(): number {
    return this.#origin + (this.#events.now - this.sleptMs()) * this.#rate;
  }

  sleptMs(): number {
    let sleptMs = 0;
    for (const { fromMs, toMs } of this.#life.sleeps) sleptMs += toMs - fromMs;
    return sleptMs;
  }

  /** Converts a time of this clock to simulated time (`Events.now`). */
  toWorld(time: number): number {
    let world = (time - this.#origin) / this.#rate;
    for (const { fromMs, toMs } of this.#life.sleeps) if (fromMs < world) world += toMs - fromMs;
    return world;
  }

  /**
   * Converts a time that the process computed from an earlier time `from`, such as a deadline.
   *
   * If the machine was suspended between the two, returns the start of the suspension: from then on, this clock no
   * longer tracks the time elapsed on other clocks.
   */
  deadlineToWorld(time: number, from: number): number {
    const begin = this.toWorld(from);
    const end = this.toWorld(time);
    const sleep = this.#life.sleeps.find(({ fromMs }) => fromMs >= begin && fromMs < end);
    return sleep?.fromMs ?? end;
  }

  after(delayMs: number, callback: () => void): Timer {
    if (this.#life.dead) return NO_TIMER;
    const due = this.now() + Math.max(0, delayMs);
    let timer = NO_TIMER;
    const wait = (ms: number): void => {
      // Add a small margin, so that rounding never fires a timer early on its own clock.
      timer = this.#events.after(ms / this.#rate + 1e-6, this.#life, fire);
    };
    const fire = (): void => {
      // Timers stop while the machine is suspended, so some of the delay may remain.
      const leftMs = this.#life.sleeps.length === 0 ? 0 : due - this.now();
      if (leftMs > 0) wait(leftMs);
      else callback();
    };
    wait(Math.max(0, delayMs));
    return { cancel: () => timer.cancel() };
  }

  pause(ms: number): Promise<void> {
    return new Promise((resolve) => void this.after(ms, resolve));
  }

  soon(callback: () => void): void {
    if (!this.#life.dead) this.#events.soon(this.#life, callback);
  }
}
