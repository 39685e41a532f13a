/**
 * The expiry time of each grant's lease, on the leader's monotonic clock. It is never persisted: a new leader restarts
 * every lease.
 *
 * Expiry alone changes nothing. The holder keeps the lock until a log entry revokes it, and the leader proposes that
 * entry only if another client wants the lock.
 */

import { ChurnMap } from '../../../base/churn.ts';
import type { Grant } from '../../../state-machine/commands.ts';
import type { Machine } from '../../../state-machine/machine.ts';

export interface Lease {
  /** The expiry time on the leader's pause-aware clock. */
  readonly expiresAt: number;
}

type Grants = Pick<Machine, 'grant' | 'grantsOf' | 'tokensIssued' | 'counts'>;

export class LeaseTable {
  readonly #machine: () => Grants;
  /** By token, for the leases that this leader has started or renewed. */
  readonly #expiresAt = new ChurnMap<number, number>();
  /**
   * The grants up to `token` predate this leader, and their leases count from `since`. Starting each one separately
   * could take seconds.
   */
  #inherited = { token: 0, since: 0 };
  #isServing = false;

  constructor(machine: () => Grants) {
    this.#machine = machine;
  }

  get size(): number {
    return this.#isServing ? this.#machine().counts.grants : 0;
  }

  /** Starts the leases of all current grants. */
  startAll(now: number): void {
    this.clear();
    this.#isServing = true;
    this.#inherited = { token: this.#machine().tokensIssued, since: now };
  }

  get(token: number): Lease | null {
    const expiresAt = this.#expiresAt.get(token);
    if (expiresAt !== undefined) return { expiresAt };
    const grant = token <= this.#inherited.token ? this.#machine().grant(token) : null;
    return grant && { expiresAt: this.#inherited.since + grant.ttlMs };
  }

  /** Starts a grant's lease with its full TTL. A reentrant acquire restarts the lease. */
  start({ token, ttlMs }: Grant, now: number): void {
    this.#expiresAt.set(token, now + ttlMs);
  }

  /**
   * Renews a lease after a majority has confirmed the leader. It runs its full ttl from `now`, and never ends earlier
   * than before.
   */
  renew(token: number, now: number): void {
    const lease = this.get(token);
    const grant = this.#machine().grant(token);
    if (lease !== null && grant !== null)
      this.#expiresAt.set(token, Math.max(lease.expiresAt, now + grant.ttlMs));
  }

  end(token: number): void {
    this.#expiresAt.delete(token);
  }

  /** Whether the session has a lease that is unexpired at `now`. */
  hasUnexpiredLease(session: number, now: number): boolean {
    for (const { token } of this.#machine().grantsOf(session))
      if ((this.get(token)?.expiresAt ?? now) > now) return true;
    return false;
  }

  clear(): void {
    this.#expiresAt.clear();
    this.#inherited = { token: 0, since: 0 };
    this.#isServing = false;
  }
}
