/**
 * The clock for timeouts of sessions, waiters, lock holders and downloads. It follows the real clock, but
 * stops while the server is paused: suspended, starved of CPU, or blocked by a long computation. Messages sent during a
 * pause are still in the socket buffer or were dropped, so the pause must not count against their senders.
 *
 * Invariant: it never runs faster than the real clock, so a lease never expires before its holder's deadline.
 *
 * Deadlines that must hold across a pause, such as those of injected faults and elections, use the real clock.
 */

import type { Clock, Timer } from '../base/ports.ts';
import { LONG_PAUSE_MS_MIN, SAMPLE_GAP_MS_MAX, SLEEP_MS_MAX } from '../base/timeouts.ts';

/** Readings of the two clocks cannot be compared, so each component names its own, and the compiler refuses the other. */
export interface RealTime extends Clock {
  readonly skipsPauses?: false;
}

export interface PauseAwareTime extends Clock {
  readonly skipsPauses?: true;
}

export class PauseAwareClock implements PauseAwareTime {
  readonly skipsPauses = true;
  readonly #clock: RealTime;
  #sampledAt: number;
  #pausedMs = 0;
  #resumedAt = Number.NEGATIVE_INFINITY;
  /** Takes a sample if nothing else has read the clock. */
  #timer: Timer | null = null;
  #timerSetAt = 0;

  constructor(clock: RealTime) {
    this.#clock = clock;
    this.#sampledAt = clock.now();
    this.#setTimer();
  }

  #setTimer(): void {
    this.#timer?.cancel();
    this.#timerSetAt = this.#sampledAt;
    this.#timer = this.#clock.after(SLEEP_MS_MAX, () => this.now());
  }

  now(): number {
    const now = this.#clock.now();
    const pausedMs = now - this.#sampledAt - SAMPLE_GAP_MS_MAX;
    this.#sampledAt = now;
    if (this.#timer !== null && now - this.#timerSetAt >= SLEEP_MS_MAX / 4) this.#setTimer();
    if (pausedMs > 0) this.#pausedMs += pausedMs;
    if (pausedMs >= LONG_PAUSE_MS_MIN) this.#resumedAt = now - this.#pausedMs;
    return now - this.#pausedMs;
  }

  /** When the last long pause ended, on this clock; -Infinity if there was none. */
  get resumedAt(): number {
    return this.#resumedAt;
  }

  after(delayMs: number, callback: () => void): Timer {
    const dueAt = this.now() + delayMs;
    const poll = (): void => {
      const remainingMs = dueAt - this.now();
      // A remainder below a microsecond is a rounding error. On a simulated clock, waiting for it would never end.
      if (remainingMs < 1e-3) callback();
      else timer = this.#clock.after(Math.max(1, remainingMs), poll);
    };
    let timer = this.#clock.after(delayMs, poll);
    return { cancel: () => timer.cancel() };
  }

  soon(callback: () => void): void {
    this.#clock.soon(callback);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }
}
