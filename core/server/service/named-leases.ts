/**
 * Leases by name: locks of clients that keep no connection. Such a lease is a session of its own, and its name is the
 * nonce that opened the session. So any client that knows the name can renew the lease, through any server.
 *
 * The same request renews the lease of a holder and keeps the place of a waiter.
 */

import { CODES, type Code, type Reason } from '../../base/codes.ts';
import type { Clock } from '../../base/ports.ts';
import { sharingOf } from '../../state-machine/lock-records.ts';
import type { Machine } from '../../state-machine/machine.ts';
import type { RequestBody, ResponseBody } from '../../wire/client-messages.ts';
import type { Caller } from './client-service.ts';
import type { LeaseKeeper } from './lease-keeper.ts';
import { claimOf } from './lease-sessions.ts';
import type { SessionMemory } from './session-memory.ts';
import type { UsedLeases } from './used-leases.ts';

type LeaseBody = Extract<RequestBody, { type: 'lease' }>;

export interface NamedLeasesOptions {
  readonly machine: () => Machine;
  readonly memory: SessionMemory;
  readonly keeper: LeaseKeeper;
  readonly usedLeases: UsedLeases;
  readonly clock: Clock;
  readonly version: () => number;
  readonly respond: (to: Caller, body: ResponseBody) => void;
  readonly refuse: (to: Caller, code: Code, reason: Reason) => void;
  /** Calls `run` once a majority has confirmed that this server leads. Refuses the request if it does not. */
  readonly confirmed: (caller: Caller, run: () => void) => void;
}

export class NamedLeases {
  readonly #options: NamedLeasesOptions;

  constructor(options: NamedLeasesOptions) {
    this.#options = options;
  }

  /** @param ageMs - with `end`: the lease stays if it was renewed in so many milliseconds */
  serve(caller: Caller, body: LeaseBody, ageMs: number): void {
    const { machine, memory, clock, version, refuse, confirmed } = this.#options;
    const { lease, action } = body;
    const since = clock.now() - ageMs;
    const session = machine().openedBy(lease);
    if (session !== null && action !== 'end')
      memory.heardLease(session, clock.now(), caller.remote, action !== undefined);
    // The majority is asked after this attempt arrived, so the answer may name this attempt.
    confirmed(caller, () => {
      if (version() < 4) refuse(caller, CODES.badRequest, 'version-too-low');
      else if (action === 'join-once' && this.#options.usedLeases.has(lease))
        refuse(caller, CODES.notHolder, 'lease-used');
      else this.#answer(caller, body, since);
    });
  }

  #answer(caller: Caller, { lease, action }: LeaseBody, since: number): void {
    const { machine, memory, keeper, clock, respond, refuse } = this.#options;
    const session = machine().openedBy(lease);
    const claim = session === null ? null : claimOf(machine(), session);
    // The lease's acquire is in the log. The client's next attempt learns its result.
    if (session !== null && claim === null && memory.allPending(session).length > 0)
      return respond(caller, { type: 'ack' });
    if (session === null || claim === null) return refuse(caller, CODES.notHolder, 'lease-ended');
    if (action === 'end' && !memory.isLeaseUsedElsewhere(session, caller.remote, since)) {
      keeper.endSession(session);
      return respond(caller, { type: 'ack' });
    }
    const grant = 'token' in claim ? claim : null;
    // The end of the lease is in the log. The client's next attempt learns whether it was applied.
    if (memory.isEnding(session) || (grant !== null && keeper.endsInLog(grant.token) >= grant.depth)) return;
    if (grant !== null && action !== 'end') keeper.leases.renew(grant.token, clock.now());
    const { lock, ttlMs } = claim;
    const sharing = action === undefined ? {} : { sharing: sharingOf(claim) };
    const token = grant?.token ?? 0;
    respond(caller, {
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
