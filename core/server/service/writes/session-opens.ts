/**
 * Handles open-session requests, and tracks those whose entry is not applied yet. The server acknowledges a retry, and
 * sends the response to the source of the latest attempt.
 */

import { CODES } from '../../../base/codes.ts';
import type { Effects } from '../../../state-machine/commands.ts';
import { isLease } from '../../../state-machine/sessions.ts';
import type { RequestBody } from '../../../wire/client-messages.ts';
import type { Proposer, ReplicatedState } from '../../replica/interface.ts';
import type { LeaseKeeper } from '../leases/lease-keeper.ts';
import { isFinishedLease } from '../leases/lease-sessions.ts';
import type { Responder } from '../responses/responder.ts';
import type { Caller } from '../responses/response-sender.ts';
import type { SessionActivity } from '../sessions/session-activity.ts';

type OpenSession = Extract<RequestBody, { type: 'open-session' }>;

export interface SessionOpensOptions {
  readonly replica: ReplicatedState;
  readonly proposer: Proposer;
  readonly leaseKeeper: Pick<LeaseKeeper, 'endSession'>;
  readonly responder: Responder;
  readonly sessions: SessionActivity;
}

export class SessionOpens {
  readonly #options: SessionOpensOptions;
  /** The clients that wait for their session, by nonce. */
  readonly #callers = new Map<string, Caller>();

  constructor(options: SessionOpensOptions) {
    this.#options = options;
  }

  /** Opens a session, which always gets a request table. A client that does not request one could not use it. */
  open(caller: Caller, { nonce, profile }: OpenSession, wantsTable: boolean): void {
    const { replica, proposer, leaseKeeper, responder, sessions } = this.#options;
    if (!wantsTable) return responder.refuse(caller, CODES.badRequest, 'malformed');
    const existing = replica.machine.openedBy(nonce);
    if (existing !== null && isFinishedLease(replica.machine, existing)) {
      leaseKeeper.endSession(existing);
      return responder.refuse(caller, CODES.unavailable, 'session-ending');
    }
    if (existing !== null) {
      sessions.touch(existing, caller);
      return this.#respondOpened(caller, existing);
    }
    if (this.#callers.has(nonce)) {
      this.#callers.set(nonce, caller);
      return responder.respond(caller, { type: 'ack' });
    }
    // Sessions are admitted even on a full disk, since a client needs one to delete anything. Their number is limited.
    const proposed = proposer.propose({
      type: 'open-session',
      nonce,
      profile: isLease(profile) ? 'named-lease' : profile,
      hasTable: true,
    });
    if ('refused' in proposed) return responder.refuse(caller, CODES.unavailable, proposed.refused);
    this.#callers.set(nonce, caller);
  }

  #respondOpened(caller: Caller, session: number): void {
    const table = this.#options.replica.machine.hasTable(session) ? ({ hasTable: true } as const) : {};
    this.#options.responder.respond(caller, { type: 'opened', session, ...table });
  }

  applied(nonce: string, { opened, openRefused }: Effects): void {
    const caller = this.#callers.get(nonce);
    this.#callers.delete(nonce);
    if (opened !== null) this.#options.sessions.touch(opened.session, caller);
    if (caller === undefined) return;
    if (opened === null) this.#options.responder.refuse(caller, CODES.badRequest, openRefused);
    else this.#respondOpened(caller, opened.session);
  }

  stopServing(): void {
    this.#callers.clear();
  }
}
