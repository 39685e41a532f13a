/**
 * The expiry time of each grant's lease, on the leader's monotonic clock. It is never persisted: a new leader restarts
 * every lease, and shortens it again once it has inherited its session's last renewal.
 *
 * Expiry alone changes nothing. The holder keeps the lock until a log entry revokes it, and the leader proposes that
 * entry only if another client wants the lock.
 *
 * A session may put leases into a renewal group, which renews them all in constant time. A group is closed before any
 * of its members is revoked. The members keep the group's last renewal, and the session's next group has another id.
 */

import { ChurnMap } from '../../../base/churn.ts';
import type { Grant } from '../../../state-machine/commands.ts';
import type { Machine } from '../../../state-machine/machine.ts';

export interface Lease {
  /** The expiry time on the leader's pause-aware clock. */
  readonly expiresAt: number;
}

interface Group {
  readonly id: number;
  readonly session: number;
  renewedAt: number;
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
  /** By session: its last renewal or grant under an earlier leader, if this leader knows it. */
  readonly #renewedEarlierAt = new Map<number, number>();
  #isServing = false;
  /** The open group of each session, and by token the group, open or closed, that a lease joined last. */
  readonly #groups = new ChurnMap<number, Group>();
  readonly #memberships = new ChurnMap<number, { readonly group: Group; readonly ttlMs: number }>();
  #nextGroupId = 1;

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

  inherit(session: number, renewedAt: number): void {
    if (renewedAt < this.#inherited.since) this.#renewedEarlierAt.set(session, renewedAt);
  }

  get(token: number): Lease | null {
    const own = this.#ownLease(token);
    const membership = this.#memberships.get(token);
    if (own === null || membership === undefined) return own;
    return { expiresAt: Math.max(own.expiresAt, membership.group.renewedAt + membership.ttlMs) };
  }

  #ownLease(token: number): Lease | null {
    const expiresAt = this.#expiresAt.get(token);
    if (expiresAt !== undefined) return { expiresAt };
    const grant = token <= this.#inherited.token ? this.#machine().grant(token) : null;
    if (grant === null) return null;
    const startedAt = this.#renewedEarlierAt.get(grant.session) ?? this.#inherited.since;
    return { expiresAt: startedAt + grant.ttlMs };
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

  #openGroup(session: number): Group {
    let group = this.#groups.get(session);
    if (group === undefined) {
      group = { id: this.#nextGroupId++, session, renewedAt: Number.NEGATIVE_INFINITY };
      this.#groups.set(session, group);
    }
    return group;
  }

  /** Adds a lease to its session's group. Call `renewGroup` afterwards. */
  joinGroup({ token, session, ttlMs }: Grant): void {
    this.#memberships.set(token, { group: this.#openGroup(session), ttlMs });
  }

  /** The lease keeps its expiry time, and the group no longer renews it. */
  leaveGroup(token: number): void {
    const lease = this.get(token);
    if (lease !== null && this.#memberships.delete(token)) this.#expiresAt.set(token, lease.expiresAt);
  }

  /** Renews every member of the session's group, like `renew`. Returns the group's id. */
  renewGroup(session: number, now: number): number {
    const group = this.#openGroup(session);
    group.renewedAt = now;
    return group.id;
  }

  /** Closes the group of a lease that ends without its holder's request. */
  closeGroupOf(token: number): void {
    const group = this.#memberships.get(token)?.group;
    if (group !== undefined && this.#groups.get(group.session) === group) this.closeGroup(group.session);
  }

  closeGroup(session: number): void {
    this.#groups.delete(session);
  }

  end(token: number): void {
    this.#expiresAt.delete(token);
    this.#memberships.delete(token);
  }

  /** The expiry time of one unexpired lease of the session; null if it has none. */
  unexpiredUntil(session: number, now: number): number | null {
    for (const { token } of this.#machine().grantsOf(session)) {
      const { expiresAt = now } = this.get(token) ?? {};
      if (expiresAt > now) return expiresAt;
    }
    return null;
  }

  clear(): void {
    this.#expiresAt.clear();
    this.#renewedEarlierAt.clear();
    this.#groups.clear();
    this.#memberships.clear();
    this.#inherited = { token: 0, since: 0 };
    this.#isServing = false;
  }
}
