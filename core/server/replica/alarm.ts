/**
 * A timer for a deadline that changes with every message. Postponing the deadline does not touch the timer: when it
 * fires early, it is rearmed. So a busy loop does not create a timer per turn, and an idle loop has none.
 */

import type { Timer } from '../../base/ports.ts';
import type { RealTime } from '../pause-aware-clock.ts';

export interface AlarmOptions {
  /** The current deadline; Infinity if there is none. */
  readonly dueAt: () => number;
  readonly fire: () => void;
}

export class Alarm {
  readonly #clock: RealTime;
  readonly #options: AlarmOptions;
  #timer: Timer | null = null;
  #timerAt = Number.POSITIVE_INFINITY;

  constructor(clock: RealTime, options: AlarmOptions) {
    this.#clock = clock;
    this.#options = options;
  }

  /** Call this when the deadline may have moved earlier. */
  reschedule(): void {
    const at = this.#options.dueAt();
    if (at >= this.#timerAt) return;
    this.#timer?.cancel();
    this.#timerAt = at;
    this.#timer = this.#clock.after(Math.max(0, at - this.#clock.now()), () => {
      this.#timer = null;
      this.#timerAt = Number.POSITIVE_INFINITY;
      if (this.#options.dueAt() <= this.#clock.now()) this.#options.fire();
      this.reschedule();
    });
  }

  cancel(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#timerAt = Number.POSITIVE_INFINITY;
  }
}
