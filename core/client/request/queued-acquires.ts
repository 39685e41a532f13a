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

interface Batch {
  readonly retransmitCallbacks: Set<() => void>;
  readonly timer: Timer;
}

export class QueuedAcquires {
  /** The groups by their interval in milliseconds. */
  readonly #batches = new Map<number, Batch>();

  /**
   * Calls `retransmit` once within `intervalMs`: with the pending batch if there is one, or else at the end of the
   * interval.
   */
  wait(clock: Clock, intervalMs: number, retransmit: () => void): Timer {
    const batch = this.#batches.get(intervalMs) ?? this.#open(clock, intervalMs);
    batch.retransmitCallbacks.add(retransmit);
    return {
      cancel: () => {
        batch.retransmitCallbacks.delete(retransmit);
        if (batch.retransmitCallbacks.size > 0 || this.#batches.get(intervalMs) !== batch) return;
        batch.timer.cancel();
        this.#batches.delete(intervalMs);
      },
    };
  }

  #open(clock: Clock, intervalMs: number): Batch {
    const retransmitCallbacks = new Set<() => void>();
    const timer = clock.after(intervalMs, () => {
      this.#batches.delete(intervalMs);
      for (const retransmit of retransmitCallbacks) retransmit();
    });
    const batch = { retransmitCallbacks, timer };
    this.#batches.set(intervalMs, batch);
    return batch;
  }
}
