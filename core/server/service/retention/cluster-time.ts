/**
 * Cluster time: the total time for which the cluster has had a leader. A leader starts from the last time in the log
 * and advances it with its pause-aware clock. So cluster time never runs faster than real time, needs no wall clock,
 * and advances without writes.
 */

import type { Clock } from '../../../base/ports.ts';
import type { Command } from '../../../state-machine/commands.ts';

export class ClusterTime {
  readonly #clock: Clock;
  #baseMs = 0;
  #since = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Called on becoming leader. `baseMs` is the last cluster time in the log. */
  begin(baseMs: number): void {
    this.#baseMs = baseMs;
    this.#since = this.#clock.now();
  }

  /** A command that only records the time. Session 0 does not exist, so its operation is never executed. */
  toCommand(): Command {
    const request = { type: 'request', session: 0, sequence: 1, answeredBelow: 1, silent: [] } as const;
    return { ...request, operation: { type: 'close-session' }, timeMs: this.now() };
  }

  /** In whole milliseconds. */
  now(): number {
    return this.#baseMs + Math.floor(this.#clock.now() - this.#since);
  }
}
