/**
 * Combines the renewals that a worker's claims imply. A worker with quick jobs would otherwise wait for one before each.
 *
 * Invariant: a claim that skips its renewal is followed by one. Safety needs neither, because the claim is fenced.
 */

import type { Lease } from 'bramble';
import type { Clock } from '../../core/base/ports.ts';

/** How long a renewal also serves later claims. The lease must have several times as long left. */
const WINDOW_MS = 200;
const REMAINING_MS_MIN = 5 * WINDOW_MS;

export class WorkerRenewals {
  readonly #clock: Clock;
  readonly #recent = new Map<string, { readonly lease: Lease; isOwed: boolean }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `renew` now, or at the end of this worker's window. */
  async renewSoon(
    worker: string,
    renew: () => Promise<Lease>,
  ): Promise<Lease & { readonly isDeferred?: true }> {
    const known = this.#recent.get(worker);
    if (known !== undefined) {
      known.isOwed = true;
      return { ...known.lease, isDeferred: true };
    }
    const lease = await renew();
    if (lease.remainingMs < REMAINING_MS_MIN || this.#recent.has(worker)) return lease;
    const recent = { lease, isOwed: false };
    this.#recent.set(worker, recent);
    this.#clock.after(WINDOW_MS, () => {
      this.#recent.delete(worker);
      // The worker's next request reports a failure.
      if (recent.isOwed) renew().catch(() => {});
    });
    return lease;
  }
}
