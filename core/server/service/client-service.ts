/**
 * What the server does with a client's message: it checks the message, and hands it to the part that serves its kind.
 *
 * Invariants: only a leader that serves confirms a renewal, and never one behind an end that is in the log; before a
 * leader calls a session or a grant over, a majority confirms that it still leads. Otherwise n1, which was paused while
 * n2 led, would deny what n2 has done, and call live sessions ended.
 */

import { assert, critical } from '../../base/assert.ts';
import { discard } from '../../base/bytes.ts';
import { CODES, type Code, type Reason } from '../../base/codes.ts';
import type { Clock } from '../../base/ports.ts';
import type { ClusterChange, Command, Effects, Grant } from '../../state-machine/commands.ts';
import type { Remote } from '../../transport/interface.ts';
import { decodeRequest, encodeResponse } from '../../wire/client-codec.ts';
import type {
  ClientName,
  ClientRequest,
  RequestBody,
  ResponseBody,
  ServerStatus,
} from '../../wire/client-messages.ts';
import type { Crypto } from '../../wire/seal.ts';
import type { Counters } from '../counters.ts';
import type { Replicated } from '../replica/offer.ts';
import type { Telemetry } from '../telemetry.ts';
import { Administration } from './administration.ts';
import type { Backups } from './backups.ts';
import type { ClientNames } from './client-names.ts';
import type { EarlyReleases } from './deferred-releases.ts';
import type { Faults } from './faults.ts';
import type { Incidents } from './incidents.ts';
import type { TimeWithLeaders } from './leader-time.ts';
import type { LeaseKeeper } from './lease-keeper.ts';
import { NamedLeases } from './named-leases.ts';
import { Operations } from './operations.ts';
import { mayRequest } from './permissions.ts';
import { Quotas } from './quotas.ts';
import type { ReadBody, Reads } from './reads.ts';
import type { RequestGuard } from './request-guard.ts';
import type { Leadership } from './serving.ts';
import type { SessionMemory } from './session-memory.ts';
import { Openings } from './session-opens.ts';
import type { UsedLeases } from './used-leases.ts';
import { validateRequest } from './validation.ts';

export interface ClientServiceOptions
  extends Pick<Replicated, 'machine' | 'propose' | 'confirm' | 'version'> {
  readonly node: string;
  readonly memory: SessionMemory;
  readonly names: ClientNames;
  readonly incidents: Incidents;
  readonly keeper: LeaseKeeper;
  readonly usedLeases: UsedLeases;
  readonly early: EarlyReleases;
  readonly term: () => number;
  readonly reads: Reads;
  readonly backups: Backups;
  readonly guard: RequestGuard;
  readonly counters: Counters;
  readonly clock: Clock;
  readonly time: TimeWithLeaders;
  readonly crypto: Pick<Crypto, 'digest'>;
  readonly send: (to: Remote, message: Uint8Array) => void;
  /** Calls back with null once the change is committed, or with the reason why it cannot be. */
  readonly membership: (change: ClusterChange, done: (refused: Reason | null) => void) => void;
  readonly status: () => ServerStatus;
  readonly raftNotes: (since: number) => ResponseBody;
  readonly faults: Faults;
  readonly telemetry: Telemetry;
  /** The indexes of the log's last entry and of the last applied one. */
  readonly positions: () => { readonly lastIndex: number; readonly appliedIndex: number };
  readonly leadership: () => Leadership;
}

/** The client that asks: where its answer goes, and which attempt of which request it answers. */
export interface Caller {
  readonly remote: Remote;
  readonly request: number;
  readonly attempt: number;
}

export class ClientService {
  readonly #options: ClientServiceOptions;
  readonly #openings: Openings;
  readonly #administration: Administration;
  readonly #leases: NamedLeases;
  readonly #operations: Operations;
  readonly #quotas: Quotas;

  constructor(options: ClientServiceOptions) {
    this.#options = options;
    const { machine, propose, membership, memory, keeper, clock, version } = options;
    const respond = (to: Caller, body: ResponseBody): void => this.#respond(to, body);
    const refuse = (to: Caller, code: Code, reason: Reason): void => this.#refuse(to, code, reason);
    this.#administration = new Administration({
      membership: (change, done) => critical(() => membership(change, done)),
      respond,
      refuse,
    });
    this.#quotas = new Quotas(machine, clock);
    this.#operations = new Operations({
      ...options,
      administration: this.#administration,
      quotas: this.#quotas,
      respond,
      refuse,
      refuseSession: (caller, session) => this.#refuseSession(caller, session),
      confirmed: (caller, run) => this.#confirmed(caller, run),
      touch: (session, caller) => void this.#touch(session, caller),
    });
    this.#leases = new NamedLeases({
      machine,
      memory,
      keeper,
      usedLeases: options.usedLeases,
      clock,
      version,
      respond,
      refuse,
      confirmed: (caller, run) => this.#confirmed(caller, run),
    });
    this.#openings = new Openings({
      machine,
      propose,
      version,
      keeper,
      respond,
      refuse,
      touch: (session, caller) => void this.#touch(session, caller),
    });
  }

  #respond(to: Caller, body: ResponseBody): void {
    this.#options.send(to.remote, encodeResponse({ request: to.request, attempt: to.attempt, body }));
  }

  #refuse(to: Caller, code: Code, reason: Reason): void {
    this.#options.counters.addKind('refused', reason);
    const leader = code === CODES.unavailable ? this.#options.leadership().leader : '';
    this.#respond(to, { type: 'refused', code, reason, leader });
  }

  receive(remote: Remote, message: Uint8Array): void {
    const decoded = decodeRequest(message);
    if (!decoded.ok) {
      this.#options.counters.add('malformed');
      // The client has a valid key. It is told, so that it need not wait for its timeout.
      if (decoded.head !== null) {
        const { request, attempt } = decoded.head;
        this.#refuse({ remote, request, attempt }, CODES.badRequest, 'malformed');
      }
      return;
    }
    const request = decoded.value;
    const caller: Caller = { remote, request: request.request, attempt: request.attempt };
    if (!mayRequest(remote.keyClass, request.body)) {
      this.#refuse(caller, CODES.badRequest, 'not-allowed-for-this-key');
      return;
    }
    const invalid = validateRequest(request.body);
    if (invalid !== null) {
      this.#refuse(caller, CODES.badRequest, invalid);
      return;
    }
    this.#options.counters.addKind('request', request.body.type);
    this.#dispatch(caller, request, message);
  }

  #dispatch(caller: Caller, request: ClientRequest, message: Uint8Array): void {
    const { body } = request;
    if (body.type === 'ping') return this.#respond(caller, { type: 'pong', node: this.#options.node });
    if (body.type === 'status')
      return this.#respond(caller, { type: 'status', status: this.#options.status() });
    if (body.type === 'raft-notes') return this.#respond(caller, this.#options.raftNotes(body.since));
    if (body.type === 'lock-incidents')
      return this.#respond(caller, { type: body.type, incidents: this.#options.incidents.since(body.since) });
    if (body.type === 'fault-add' || body.type === 'fault-clear' || body.type === 'fault-list') {
      const faults = this.#options.faults.serve(body);
      if (typeof faults === 'string') return this.#refuse(caller, CODES.badRequest, faults);
      return this.#respond(caller, { type: 'faults', faults });
    }
    const stale = 'stale' in body && body.stale;
    const leadership = this.#options.leadership();
    if (!leadership.serving && !stale) return this.#refuse(caller, CODES.unavailable, leadership.reason);
    switch (body.type) {
      case 'open-session':
        return this.#openings.ask(caller, body, request.answeredBelow === 0);
      case 'keep-alive':
        if (!this.#touch(request.session, caller)) return this.#refuseSession(caller, request.session);
        return this.#respond(caller, { type: 'kept-alive' });
      case 'introduce':
        if (!this.#touch(request.session, caller)) return this.#refuseSession(caller, request.session);
        this.#introduce(request.session, body.names);
        return this.#respond(caller, { type: 'kept-alive' });
      case 'operation':
        return this.#operations.receive(caller, request, body, () => {
          // A small message shares its buffer with others.
          if (message.length === message.buffer.byteLength) discard(message);
        });
      case 'renew':
        return this.#renew(caller, request, body);
      case 'lease':
        return this.#leases.serve(caller, body, request.answeredBelow);
      case 'member-add':
      case 'member-remove':
      case 'transfer-leader':
      case 'raise-version':
        this.#options.early.write();
        return this.#confirmed(caller, () => this.#administration.change(caller, body));
      case 'backup':
      case 'backup-records':
        if (body.index > 0) return this.#backup(caller, body);
        return this.#afterReleases(caller, () => this.#backup(caller, body));
      default:
        return this.#read(caller, request.session, body);
    }
  }

  #backup(caller: Caller, body: Extract<RequestBody, { type: 'backup' | 'backup-records' }>): void {
    const { backups, guard } = this.#options;
    const done = (result: ResponseBody | Reason): void => {
      if (typeof result === 'string') this.#refuse(caller, CODES.trimmed, result);
      else this.#respond(caller, result);
    };
    backups.serve(`${caller.remote.boot} ${caller.request}`, body, done, (error) =>
      guard.failed(caller, error),
    );
  }

  #read(caller: Caller, session: number, body: ReadBody): void {
    const serve = (): void =>
      this.#options.reads.serve(caller, body, (response) => this.#respond(caller, response));
    // An observer has no session, and must not keep another client's session alive. Nor may it cause a write: an agent
    // lists the locks every second.
    if (caller.remote.keyClass === 'observer') return serve();
    this.#touch(session, caller);
    if (body.type === 'lock-list') this.#afterReleases(caller, serve);
    else serve();
  }

  /** Calls `run` once the state has all releases that were acknowledged early. */
  #afterReleases(caller: Caller, run: () => void): void {
    const refused = this.#options.early.whenApplied(() => this.#options.guard.run(caller, run));
    if (refused !== null) this.#refuse(caller, CODES.unavailable, refused);
  }

  #introduce(session: number, names: readonly ClientName[]): void {
    const dropped = this.#options.names.introduce(session, names);
    if (dropped > 0) this.#options.counters.add('dropped.client-names', dropped);
  }

  /** Notes that the server has heard from a session. Returns false if there is no such session. */
  #touch(session: number, caller?: Caller): boolean {
    const machine = this.#options.machine();
    const { memory, clock } = this.#options;
    if (session === 0 || !machine.hasSession(session)) return false;
    memory.heard(session, clock.now(), caller?.remote.address);
    return true;
  }

  /** Tells the client that its session has ended. If the session exists after all, the client asks again. */
  #refuseSession(caller: Caller, session: number): void {
    this.#confirmed(caller, () => {
      if (!this.#options.machine().hasSession(session))
        this.#refuse(caller, CODES.sessionEnded, 'session-unknown');
    });
  }

  /** Calls `run` once a majority has confirmed that this server leads. Refuses the request if it does not. */
  #confirmed(caller: Caller, run: () => void): void {
    this.#options.confirm((index) => {
      if (index === null) this.#refuse(caller, CODES.unavailable, this.#options.leadership().reason);
      else this.#options.guard.run(caller, run);
    });
  }

  #renew(caller: Caller, request: ClientRequest, body: Extract<RequestBody, { type: 'renew' }>): void {
    const { keeper, clock } = this.#options;
    if (!this.#touch(request.session, caller)) return this.#refuseSession(caller, request.session);
    // The majority is asked after this attempt arrived, so the answer may name this attempt.
    this.#confirmed(caller, () => {
      const grant = this.#grantOf(request.session, body);
      if (grant === null) return this.#refuse(caller, CODES.notHolder, 'token-not-current');
      // The grant's end is in the log. The client's next attempt learns whether it was applied.
      if (keeper.endsInLog(grant.token) >= grant.depth) return;
      keeper.leases.renew(grant.token, clock.now());
      this.#respond(caller, { type: 'renewed', ttlMs: grant.ttlMs, confirmedAttempt: caller.attempt });
    });
  }

  /** The grant that a renewal names, or null if it is not this holder's. */
  #grantOf(session: number, body: Extract<RequestBody, { type: 'renew' }>): Grant | null {
    const grant = this.#options.machine().grant(body.token);
    if (grant === null || grant.lock !== body.lock) return null;
    if (grant.session !== session || grant.owner !== body.owner) return null;
    return grant;
  }

  /** A command was applied at `index`: sends its answers to the clients that wait for them here. */
  applied(index: number, command: Command, effects: Effects): void {
    if (command.type === 'open-session') this.#openings.applied(command.nonce, effects);
    this.#operations.applied(index, command, effects);
  }

  /** This server no longer leads: no client waits here any more. */
  stopServing(): void {
    this.#openings.stopServing();
    this.#administration.stopServing();
    this.#quotas.stopServing();
    assert(!this.#options.keeper.serving, 'the lease keeper still serves');
  }
}
