/**
 * Batches the retransmissions of one client's queued acquires. The client must retransmit each at its interval, or the
 * servers skip it when the lock becomes free.
 *
 * Acquires with the same interval are retransmitted together, so that they share datagrams. A few hundred separate
 * retransmissions would saturate slow servers.
 *
 * Invariant: each acquire is retransmitted within its interval.
 */

import type { Clock, Timer } from '../../base/ports.ts';

interface Group {
  readonly waiting: Set<() => void>;
  readonly timer: Timer;
}

export class QueuedAcquires {
  /** The groups by their interval in milliseconds. */
  readonly #groups = new Map<number, Group>();

  /**
   * Calls `retransmit` once within `intervalMs`: with the pending batch if there is one, or else at the end of the
   * interval.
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
