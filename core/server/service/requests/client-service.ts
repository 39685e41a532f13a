/** Decodes, authorizes and validates a client's request, and routes it to the handler for its type. */

import { DISCARD_BYTES_MIN, discard } from '../../../base/bytes.ts';
import { CODES, type Reason } from '../../../base/codes.ts';
import type { Command, Effects } from '../../../state-machine/commands.ts';
import type { Remote } from '../../../transport/interface.ts';
import { decodeRequest } from '../../../wire/client-codec.ts';
import type { ClientRequest, RequestBody, ResponseBody } from '../../../wire/client-messages.ts';
import type { Counters } from '../../counters.ts';
import type { Administration } from '../admin/administration.ts';
import type { Backups } from '../admin/backups.ts';
import type { DiagnosticRequest, Diagnostics } from '../admin/diagnostics.ts';
import type { NamedLeases } from '../leases/named-leases.ts';
import type { Renewals } from '../leases/renewals.ts';
import type { DeferredReleases } from '../proposals/deferred-releases.ts';
import type { ReadBody, Reads } from '../reads/reads.ts';
import type { RequestGuard } from '../responses/request-guard.ts';
import type { Responder } from '../responses/responder.ts';
import type { Caller } from '../responses/response-sender.ts';
import { type ServingSource, servesRequest } from '../responses/serving-state.ts';
import type { TimeGaps } from '../retention/time-gaps.ts';
import type { SessionActivity } from '../sessions/session-activity.ts';
import type { Operations } from '../writes/operations.ts';
import type { SessionOpens } from '../writes/session-opens.ts';
import { mayRequest } from './permissions.ts';
import { validateRequest } from './validation.ts';

/** One handler for each group of request types. */
export interface RequestHandlers {
  readonly diagnostics: Diagnostics;
  readonly sessionOpens: SessionOpens;
  readonly operations: Operations;
  readonly renewals: Renewals;
  readonly namedLeases: NamedLeases;
  readonly administration: Administration;
  readonly backups: Backups;
  readonly reads: Reads;
}

export interface ClientServiceOptions {
  readonly handlers: RequestHandlers;
  readonly serving: ServingSource;
  readonly responder: Responder;
  readonly sessions: SessionActivity;
  readonly deferredReleases: DeferredReleases;
  readonly gaps: Pick<TimeGaps, 'delayTrim'>;
  readonly guard: RequestGuard;
  readonly counters: Counters;
}

export class ClientService {
  readonly #options: ClientServiceOptions;

  constructor(options: ClientServiceOptions) {
    this.#options = options;
  }

  receive(remote: Remote, message: Uint8Array): void {
    const { handlers, responder, counters } = this.#options;
    const decoded = decodeRequest(message);
    if (!decoded.ok) {
      counters.add('malformed');
      // The client has a valid key, so respond instead of letting it time out.
      if (decoded.head !== null) {
        const { request, attempt } = decoded.head;
        responder.refuse({ remote, request, attempt }, CODES.badRequest, 'malformed');
      }
      return;
    }
    const request = decoded.value;
    const { body } = request;
    const caller: Caller = { remote, request: request.request, attempt: request.attempt };
    if (!mayRequest(remote.keyClass, body))
      return responder.refuse(caller, CODES.badRequest, 'not-allowed-for-this-key');
    const invalidReason = validateRequest(body);
    if (invalidReason !== null) return responder.refuse(caller, CODES.badRequest, invalidReason);
    counters.addKind('request', body.type);
    switch (body.type) {
      case 'ping':
      case 'status':
      case 'raft-notes':
      case 'check-disk':
      case 'lock-incidents':
      case 'fault-add':
      case 'fault-clear':
      case 'fault-list':
        return handlers.diagnostics.serve(caller, body);
      default:
        return this.#dispatch(caller, request, body, message);
    }
  }

  /** Routes a request that needs the leader, unless it is a stale read. */
  #dispatch(
    caller: Caller,
    request: ClientRequest,
    body: Exclude<RequestBody, DiagnosticRequest>,
    message: Uint8Array,
  ): void {
    const { handlers, responder, sessions, deferredReleases } = this.#options;
    const { session } = request;
    const stale = 'stale' in body && body.stale;
    const { leadership } = this.#options.serving;
    const serving = servesRequest(leadership, body.type);
    if (!serving && !stale) return responder.refuse(caller, CODES.unavailable, leadership.reason);
    // A client that looks for the leader sends keep-alives without a session. The response promises nothing.
    if (body.type === 'keep-alive' && session === 0) return responder.respond(caller, { type: 'kept-alive' });
    switch (body.type) {
      case 'open-session':
        return handlers.sessionOpens.open(caller, body, request.wantsTable === true);
      case 'keep-alive':
      case 'introduce':
        if (!sessions.touch(session, caller)) return responder.refuseSession(caller, session);
        // The confirming heartbeat round tells the next leader about the keep-alive.
        if (body.type === 'keep-alive')
          return responder.whenConfirmed(caller, () => responder.respond(caller, { type: 'kept-alive' }));
        sessions.introduce(session, body.names);
        return responder.respond(caller, { type: 'kept-alive' });
      case 'operation':
        if (this.#delaysTrim(caller, request, body)) return;
        return handlers.operations.receive(caller, request, body, () => {
          // Free the message's buffer early, unless the message is a slice of a buffer that other messages share.
          if (message.length >= DISCARD_BYTES_MIN && message.length === message.buffer.byteLength)
            discard(message);
        });
      case 'renew':
        if (!sessions.touchToRenew(session, caller)) return responder.refuseSession(caller, session);
        return handlers.renewals.serve(caller, session, body);
      case 'renew-group':
        if (!sessions.touchToRenew(session, caller)) return responder.refuseSession(caller, session);
        return handlers.renewals.serveGroup(caller, session, body);
      case 'lease':
        return handlers.namedLeases.serve(caller, body, request.unlessRenewedWithinMs ?? 0);
      case 'member-add':
      case 'member-remove':
      case 'transfer-leader':
      case 'raise-version':
        deferredReleases.flush();
        return responder.whenConfirmed(caller, () => handlers.administration.change(caller, body));
      case 'backup':
      case 'backup-records':
        if (body.index > 0) return this.#backup(caller, body);
        return this.#afterReleases(caller, () => this.#backup(caller, body));
      default:
        return this.#read(caller, session, body);
    }
  }

  /** Returns true for a trim that is handled once the times of its records are looked up. */
  #delaysTrim(
    caller: Caller,
    request: ClientRequest,
    body: Extract<RequestBody, { type: 'operation' }>,
  ): boolean {
    let { operation } = body;
    while ('operation' in operation) operation = operation.operation;
    if (operation.type !== 'trim-log') return false;
    const { gaps, guard, handlers } = this.#options;
    return gaps.delayTrim(operation, () =>
      guard.run(caller, () => handlers.operations.receive(caller, request, body, () => {})),
    );
  }

  #backup(caller: Caller, body: Extract<RequestBody, { type: 'backup' | 'backup-records' }>): void {
    const { handlers, responder, guard } = this.#options;
    const done = (result: ResponseBody | Reason): void => {
      if (typeof result === 'string') responder.refuse(caller, CODES.trimmed, result);
      else responder.respond(caller, result);
    };
    handlers.backups.serve(`${caller.remote.boot} ${caller.request}`, body, done, (error) =>
      guard.failed(caller, error),
    );
  }

  #read(caller: Caller, session: number, body: ReadBody): void {
    const { handlers, responder, sessions } = this.#options;
    const serve = (): void =>
      handlers.reads.serve(caller, body, (response) => responder.respond(caller, response));
    // An observer has no session, and must not keep another client's session alive. Its lock listing must not flush
    // deferred releases either, because an agent lists the locks every second.
    if (caller.remote.keyClass === 'observer') return serve();
    sessions.touch(session, caller);
    if (body.type === 'lock-list') this.#afterReleases(caller, serve);
    else serve();
  }

  /** Calls `run` once all acknowledged deferred releases are applied. */
  #afterReleases(caller: Caller, run: () => void): void {
    const { deferredReleases, guard, responder } = this.#options;
    const refused = deferredReleases.whenApplied(() => guard.run(caller, run));
    if (refused !== null) responder.refuse(caller, CODES.unavailable, refused);
  }

  /** Passes an applied command to the handlers whose clients may be waiting for it. */
  applied(index: number, command: Command, effects: Effects): void {
    const { sessionOpens, operations } = this.#options.handlers;
    if (command.type === 'open-session') sessionOpens.applied(command.nonce, effects);
    operations.applied(index, command, effects);
  }

  stopServing(): void {
    const { sessionOpens, administration, operations } = this.#options.handlers;
    sessionOpens.stopServing();
    administration.stopServing();
    operations.stopServing();
  }
}
