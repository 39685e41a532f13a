/**
 * Named leases: locks for clients that keep no connection. Each lease is a session of its own, and its name is the
 * nonce that opened the session, so any client that knows the name can renew it through any server.
 *
 * The same request renews a holder's lease and keeps a waiter's position in the queue.
 */

import { CODES } from '../../../base/codes.ts';
import { LEASES_MAX } from '../../../base/limits.ts';
import { toSharingMode } from '../../../state-machine/lock-records.ts';
import type { RequestBody } from '../../../wire/client-messages.ts';
import type { PauseAwareTime } from '../../pause-aware-clock.ts';
import type { ReplicatedState } from '../../replica/interface.ts';
import type { Responder } from '../responses/responder.ts';
import type { Caller } from '../responses/response-sender.ts';
import type { SessionMemory } from '../sessions/session-memory.ts';
import type { LeaseKeeper } from './lease-keeper.ts';
import { grantOrWaiterOf } from './lease-sessions.ts';

type LeaseBody = Extract<RequestBody, { type: 'lease' }>;

/**
 * The names of the most recently ended leases. A client that must not reacquire its lock unnoticed requests the lease
 * with `once`, and is refused if the name is listed here.
 *
 * Every server records the names as it applies entries, so a failover loses none. Snapshots do not contain them.
 */
export class UsedLeases {
  #newer = new Set<string>();
  #older = new Set<string>();

  /** Keeps at least the last LEASES_MAX names. */
  add(leases: readonly string[]): void {
    for (const lease of leases) {
      if (this.#newer.size >= LEASES_MAX) [this.#older, this.#newer] = [this.#newer, new Set()];
      this.#newer.add(lease);
    }
  }

  has(lease: string): boolean {
    return this.#newer.has(lease) || this.#older.has(lease);
  }
}

export interface NamedLeasesOptions {
  readonly replica: ReplicatedState;
  readonly memory: SessionMemory;
  readonly leaseKeeper: LeaseKeeper;
  readonly usedLeases: UsedLeases;
  readonly clock: PauseAwareTime;
  readonly responder: Responder;
}

export class NamedLeases {
  readonly #options: NamedLeasesOptions;

  constructor(options: NamedLeasesOptions) {
    this.#options = options;
  }

  /** @param ageMs - for `end`: the lease is not ended if it was renewed within this time */
  serve(caller: Caller, body: LeaseBody, ageMs: number): void {
    const { replica, memory, clock, responder } = this.#options;
    const { lease, action } = body;
    const since = clock.now() - ageMs;
    const session = replica.machine.openedBy(lease);
    if (session !== null && action !== 'end')
      memory.recordLeaseRequest(session, clock.now(), caller.remote, action !== undefined);
    // Leadership is confirmed after this attempt arrived, so the response may report it as `confirmedAttempt`.
    responder.whenConfirmed(caller, () => {
      if (action === 'join-once' && this.#options.usedLeases.has(lease))
        responder.refuse(caller, CODES.notHolder, 'lease-used');
      else this.#respond(caller, body, since);
    });
  }

  #respond(caller: Caller, { lease, action }: LeaseBody, since: number): void {
    const { replica, memory, leaseKeeper, clock, responder } = this.#options;
    const session = replica.machine.openedBy(lease);
    const claim = session === null ? null : grantOrWaiterOf(replica.machine, session);
    // The lease's acquire is in the log. The client's retry gets its result.
    if (session !== null && claim === null && memory.allPending(session).length > 0)
      return responder.respond(caller, { type: 'ack' });
    if (session === null || claim === null) return responder.refuse(caller, CODES.notHolder, 'lease-ended');
    if (action === 'end' && !memory.isLeaseUsedElsewhere(session, caller.remote, since)) {
      leaseKeeper.endSession(session);
      return responder.respond(caller, { type: 'ack' });
    }
    const grant = 'token' in claim ? claim : null;
    // An entry that ends the lease is in the log. The client's retry gets the outcome.
    if (memory.isEnding(session) || (grant !== null && leaseKeeper.pendingEnds(grant.token) >= grant.depth))
      return;
    if (grant !== null && action !== 'end') leaseKeeper.leases.renew(grant.token, clock.now());
    const { lock, ttlMs } = claim;
    const sharing = action === undefined ? {} : { sharing: toSharingMode(claim) };
    const token = grant?.token ?? 0;
    responder.respond(caller, {
      type: 'leased',
      session,
      lock,
      token,
      ttlMs,
      confirmedAttempt: caller.attempt,
      ...sharing,
    });
  }
}
