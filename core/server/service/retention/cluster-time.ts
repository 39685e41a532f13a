/**
 * Cluster time: the total time for which the cluster has had a leader. Every server continues from the last time in the
 * Raft log with its serving clock, so a new leader counts the time under its predecessors too. Cluster time never runs
 * faster than real time, needs no wall clock, and advances without writes.
 */

import type { Clock } from '../../../base/ports.ts';
import type { Command } from '../../../state-machine/commands.ts';

export class ClusterTime {
  readonly #clock: Pick<Clock, 'now'>;
  #baseMs = 0;
  #since = 0;

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock;
  }

  /**
   * Continues from a time that another leader has written. That may be a step back: a restarted leader knew less, and
   * the TTLs that it started count from its time.
   */
  begin(baseMs: number): void {
    this.#baseMs = baseMs;
    this.#since = this.#clock.now();
  }

  /** A command that only records the time. Session 0 does not exist, so its operation is never executed. */
  toCommand(): Command {
    const request = { type: 'request', session: 0, sequence: 1, answeredBelow: 1, unresponsive: [] } as const;
    return { ...request, operation: { type: 'close-session' }, timeMs: this.now() };
  }

  /** In whole milliseconds. */
  now(): number {
    return this.#baseMs + Math.floor(this.#clock.now() - this.#since);
  }
}
