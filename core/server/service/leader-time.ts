/**
 * How long the cluster has had leaders. The leader goes on from what the log's entries have told, and counts on its own
 * clock, which stands still while this server does. So the time is never faster than any clock, needs no time of day,
 * and passes unwritten while nothing is written.
 */

import type { Clock } from '../../base/ports.ts';
import type { Command } from '../../state-machine/commands.ts';

export class TimeWithLeaders {
  readonly #clock: Clock;
  #toldMs = 0;
  #since = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** This server begins to lead. `toldMs`: the time as the entries before have told it. */
  begin(toldMs: number): void {
    this.#toldMs = toldMs;
    this.#since = this.#clock.now();
  }

  /** An entry that does nothing but tell the time: no session has the number 0, so its request is not executed. */
  told(): Command {
    const request = { type: 'request', session: 0, sequence: 1, answeredBelow: 1, silent: [] } as const;
    return { ...request, operation: { type: 'close-session' }, timeMs: this.now() };
  }

  /** In whole milliseconds. */
  now(): number {
    return this.#toldMs + Math.floor(this.#clock.now() - this.#since);
  }
}
