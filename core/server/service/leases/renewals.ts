/**
 * Renews the leases of grants. A renewal writes nothing to the Raft log.
 *
 * Invariant: a renewal is confirmed only after a majority has confirmed leadership, and never after an entry that ends
 * the grant was proposed.
 */

import { CODES } from '../../../base/codes.ts';
import type { RequestBody } from '../../../wire/client-messages.ts';
import type { PauseAwareTime } from '../../pause-aware-clock.ts';
import type { ReplicatedState } from '../../replica/interface.ts';
import type { Responder } from '../responses/responder.ts';
import type { Caller } from '../responses/response-sender.ts';
import type { LeaseKeeper } from './lease-keeper.ts';

type RenewGroup = Extract<RequestBody, { type: 'renew-group' }>;

export interface RenewalsOptions {
  readonly replica: Pick<ReplicatedState, 'machine' | 'term'>;
  readonly leaseKeeper: LeaseKeeper;
  readonly responder: Responder;
  readonly clock: PauseAwareTime;
}

export class Renewals {
  readonly #options: RenewalsOptions;

  constructor(options: RenewalsOptions) {
    this.#options = options;
  }

  serve(caller: Caller, session: number, body: Extract<RequestBody, { type: 'renew' }>): void {
    const { replica, leaseKeeper, responder, clock } = this.#options;
    // Leadership is confirmed after this attempt arrived, so the response may report it as `confirmedAttempt`.
    responder.whenConfirmed(caller, () => {
      const grant = replica.machine.grant(body.token);
      if (grant?.lock !== body.lock || grant.session !== session || grant.owner !== body.owner)
        return responder.refuse(caller, CODES.notHolder, 'token-not-current');
      // An entry that ends the grant is in the log. The client's retry gets the outcome.
      if (leaseKeeper.pendingEnds(grant.token) >= grant.depth) return;
      leaseKeeper.leases.renew(grant.token, clock.now());
      responder.respond(caller, { type: 'renewed', ttlMs: grant.ttlMs, confirmedAttempt: caller.attempt });
    });
  }

  /** Renews all leases in a session's renewal group with one request (docs/internals/protocol.md, "Leases"). */
  serveGroup(caller: Caller, session: number, body: RenewGroup): void {
    this.#options.responder.whenConfirmed(caller, () => this.#renewGroup(caller, session, body));
  }

  #renewGroup(caller: Caller, session: number, { add, remove }: RenewGroup): void {
    const { replica, leaseKeeper, responder, clock } = this.#options;
    const { machine, term } = replica;
    const { leases } = leaseKeeper;
    if (!machine.hasSession(session)) return responder.refuse(caller, CODES.sessionEnded, 'session-unknown');
    for (const token of remove) if (machine.grant(token)?.session === session) leases.leaveGroup(token);
    const rejected: number[] = [];
    for (const token of add) {
      const grant = machine.grant(token);
      if (grant?.session === session && leaseKeeper.pendingEnds(token) < grant.depth) leases.joinGroup(grant);
      else rejected.push(token);
    }
    const group = leases.renewGroup(session, clock.now());
    const confirmedAttempt = caller.attempt;
    responder.respond(caller, { type: 'group-renewed', term, group, rejected, confirmedAttempt });
  }
}
