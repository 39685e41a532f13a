/**
 * The lease of a rescue, which this process renews by itself. It excludes no other node, but the service and its
 * address still end if this process dies or stalls, and so can no longer notice another holder.
 */

import { LockLostError } from '../../core/base/errors.ts';
import type { Clock } from '../../core/base/ports.ts';
import { RENEW_FRACTION } from '../../core/base/timeouts.ts';
import { poll } from './pause.ts';
import type { Lease, Site } from './resource.ts';

export class LocalLease implements Lease {
  readonly name: string;
  readonly token = null;
  readonly ttlMs: number;
  deadline: number;
  readonly #clock: Clock;
  readonly #lost = new AbortController();
  readonly #listeners = new Set<(deadline: number) => void>();

  constructor(site: Site, over: AbortSignal) {
    this.name = site.name;
    this.ttlMs = site.ttlMs;
    this.#clock = site.client.clock;
    this.deadline = this.#clock.now() + this.ttlMs;
    void poll(site, this.ttlMs * RENEW_FRACTION, over, async () => this.#renew());
  }

  get signal(): AbortSignal {
    return this.#lost.signal;
  }

  get remainingMs(): number {
    return Math.max(0, this.deadline - this.#clock.now());
  }

  get held(): boolean {
    return this.remainingMs > 0;
  }

  onRenewed(listener: (deadline: number) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #renew(): void {
    if (!this.held)
      return this.#lost.abort(
        new LockLostError(`The rescue of "${this.name}" was interrupted, because bramble stalled`),
      );
    this.deadline = this.#clock.now() + this.ttlMs;
    for (const listener of this.#listeners) listener(this.deadline);
  }
}
