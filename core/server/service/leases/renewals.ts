/**
 * Renews the leases of grants. A renewal writes nothing to the Raft log.
 *
 * Invariant: a renewal is confirmed only after a majority has confirmed leadership, and never after an entry that ends
 * the grant was proposed.
 */

import { CODES } from '../../../base/codes.ts';
import type { Clock } from '../../../base/ports.ts';
import type { RequestBody } from '../../../wire/client-messages.ts';
import type { ReplicatedState } from '../../replica/interface.ts';
import type { Caller } from '../requests/caller.ts';
import type { Responder } from '../requests/responder.ts';
import type { LeaseKeeper } from './lease-keeper.ts';

export interface RenewalsOptions {
  readonly replica: Pick<ReplicatedState, 'machine'>;
  readonly leaseKeeper: LeaseKeeper;
  readonly responder: Responder;
  readonly clock: Clock;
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
}
