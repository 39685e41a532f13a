// A clock whose process can be stopped. Timers that came due meanwhile fire late, and then the loop goes on.

import { ManualClock } from './manual-clock.ts';

export class StoppedClock extends ManualClock {
  #stoppedMs = 0;

  stop(ms: number): void {
    this.#stoppedMs += ms;
  }

  override now(): number {
    return super.now() + this.#stoppedMs;
  }
}
