/**
 * The time during which this server has known a serving leader. Every server keeps it, so that a new leader knows how
 * much time has passed under its predecessors. It stops during an outage, which must not count against clients.
 *
 * Invariant: it never runs faster than the clock that it follows.
 */

import type { PauseAwareTime } from '../../pause-aware-clock.ts';

export class ServingClock {
  readonly #clock: Pick<PauseAwareTime, 'now' | 'skipsPauses'>;
  #countedMs = 0;
  #runningSince: number | null = null;

  constructor(clock: Pick<PauseAwareTime, 'now' | 'skipsPauses'>) {
    this.#clock = clock;
  }

  now(): number {
    return this.#countedMs + (this.#runningSince === null ? 0 : this.#clock.now() - this.#runningSince);
  }

  setRunning(isRunning: boolean): void {
    if (isRunning === (this.#runningSince !== null)) return;
    this.#countedMs = this.now();
    this.#runningSince = isRunning ? this.#clock.now() : null;
  }
}
