/**
 * The acquires of one client that wait in the queues of their locks. The client must repeat each one at its own
 * interval, or the servers pass it over when the lock is free.
 *
 * Acquires with the same interval are repeated together, so that they share datagrams. Some hundred acquires that were
 * repeated one by one would keep slow servers busy with nothing else.
 *
 * Invariant: each acquire is repeated within its interval, never later.
 */

import type { Clock, Timer } from '../../base/ports.ts';

interface Group {
  readonly waiting: Set<() => void>;
  readonly timer: Timer;
}

export class QueuedTogether {
  /** The groups by their interval in milliseconds. */
  readonly #groups = new Map<number, Group>();

  /**
   * Calls `ask` once, within `everyMs`: together with the acquires that wait already, or else at the end of that time.
   */
  wait(clock: Clock, everyMs: number, ask: () => void): Timer {
    const group = this.#groups.get(everyMs) ?? this.#open(clock, everyMs);
    group.waiting.add(ask);
    return {
      cancel: () => {
        group.waiting.delete(ask);
        if (group.waiting.size > 0 || this.#groups.get(everyMs) !== group) return;
        group.timer.cancel();
        this.#groups.delete(everyMs);
      },
    };
  }

  #open(clock: Clock, everyMs: number): Group {
    const waiting = new Set<() => void>();
    const timer = clock.after(everyMs, () => {
      this.#groups.delete(everyMs);
      for (const ask of waiting) ask();
    });
    const group = { waiting, timer };
    this.#groups.set(everyMs, group);
    return group;
  }
}
