/**
 * What the server does with a client's message. The session table says whether a request is new, repeated, in progress
 * or old. A new request goes into the log, and its answer back to the client.
 *
 * Invariants: while a numbered request is under way, this leader proposes it at most once; code 5 is sent only for what
 * was never appended; only a leader that serves confirms a renewal, and never one behind an end that is in the log;
 * before a leader denies a request because of the state, a majority confirms that it still leads. Otherwise n1, which
 * was paused while n2 led, would deny what n2 has done, and call live sessions ended.
 */

import { assert } from '../../base/assert.ts';
import { hex } from '../../base/bytes.ts';
import { CODES, type Code, type Reason } from '../../base/codes.ts';
import { COURSEWORK_TTL_MS, DIGEST_BYTES, HOLDERS_MAX, TTL_MIN_MS } from '../../base/limits.ts';
import type { Clock } from '../../base/ports.ts';
import type {
  ClusterChange,
  Command,
  Effects,
  Grant,
  Holder,
  Operation,
} from '../../state-machine/commands.ts';
import type { Machine } from '../../state-machine/machine.ts';
import type { Remote } from '../../transport/interface.ts';
import { decodeRequest, encodeResponse } from '../../wire/client-codec.ts';
import type {
  ClientName,
  ClientRequest,
  RequestBody,
  ResponseBody,
  ServerStatus,
} from '../../wire/client-messages.ts';
import { mayBeginIn, NOTHING_SAID, WILL_REPEAT } from '../../wire/early-release.ts';
import { contentOf } from '../../wire/operation-codec.ts';
import type { Crypto } from '../../wire/seal.ts';
import type { Counters } from '../counters.ts';
import { isGrowing } from '../replica/admission.ts';
import type { Replicated } from '../replica/offer.ts';
import type { Telemetry } from '../telemetry.ts';
import { Administration } from './administration.ts';
import type { Backups } from './backups.ts';
import type { ClientNames } from './client-names.ts';
import type { EarlyReleases } from './early-releases.ts';
import type { Faults } from './faults.ts';
import type { Incidents } from './incidents.ts';
import type { LeaseKeeper } from './lease-keeper.ts';
import { NamedLeases } from './named-leases.ts';
import { Openings } from './openings.ts';
import { mayRequest } from './permissions.ts';
import type { ReadBody, Reads } from './reads.ts';
import type { Leadership } from './serving.ts';
import type { SessionMemory } from './session-memory.ts';
import type { TimeWithLeaders } from './time-with-leaders.ts';
import { asTold } from './told.ts';
import { validateRequest } from './validation.ts';

type OperationBody = Extract<RequestBody, { type: 'operation' }>;

export interface ClientServiceOptions
  extends Pick<Replicated, 'machine' | 'propose' | 'confirm' | 'version'> {
  readonly node: string;
  readonly memory: SessionMemory;
  readonly names: ClientNames;
  readonly incidents: Incidents;
  readonly keeper: LeaseKeeper;
  readonly early: EarlyReleases;
  readonly term: () => number;
  readonly reads: Reads;
  readonly backups: Backups;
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

/** Whether there is no room for another holder. A holder that enters its lock once more is not another one. */
function isOneTooMany(machine: Machine, holder: Holder & { readonly lock: string }): boolean {
  const { grants, waiters } = machine.counts;
  if (grants + waiters < HOLDERS_MAX) return false;
  const { session, owner, lock } = holder;
  return ![...machine.grants(lock)].some((grant) => grant.session === session && grant.owner === owner);
}

/** Whether what replicas make of an operation depends on how long the cluster has had leaders. */
function needsTime(operation: Operation, machine: Machine): boolean {
  const isAged = (log: string): boolean => machine.keeps.get(log).ageMs !== undefined;
  switch (operation.type) {
    case 'once':
      return true;
    case 'create-log':
    case 'keep-log':
      return operation.keep?.ageMs !== undefined;
    case 'append':
      return isAged(operation.log);
    case 'batch':
      return operation.writes.some((write) => write.type === 'append' && isAged(write.log));
    default:
      return false;
  }
}

export class ClientService {
  readonly #options: ClientServiceOptions;
  readonly #openings: Openings;
  readonly #administration: Administration;
  readonly #leases: NamedLeases;

  constructor(options: ClientServiceOptions) {
    this.#options = options;
    const { machine, propose, membership, memory, keeper, clock, version } = options;
    const respond = (to: Caller, body: ResponseBody): void => this.#respond(to, body);
    const refuse = (to: Caller, code: Code, reason: Reason): void => this.#refuse(to, code, reason);
    this.#administration = new Administration({ membership, respond, refuse });
    this.#leases = new NamedLeases({
      machine,
      memory,
      keeper,
      clock,
      version,
      respond,
      refuse,
      confirmed: (caller, run) => this.#confirmed(caller, run),
    });
    this.#openings = new Openings({
      machine,
      propose,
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
    this.#dispatch(caller, request);
  }

  #dispatch(caller: Caller, request: ClientRequest): void {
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
        return this.#operation(caller, request, body);
      case 'renew':
        return this.#renew(caller, request, body);
      case 'lease':
        return this.#leases.renew(caller, body);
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
    this.#options.backups.serve(`${caller.remote.boot} ${caller.request}`, body, (result) => {
      if (typeof result === 'string') this.#refuse(caller, CODES.trimmed, result);
      else this.#respond(caller, result);
    });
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
    const refused = this.#options.early.whenApplied(run);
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

  /** `isConfirmed`: a majority has just confirmed that this server leads, so it may deny what the state forbids. */
  #operation(caller: Caller, request: ClientRequest, body: OperationBody, isConfirmed = false): void {
    const { operation, slot } = body;
    const machine = this.#options.machine();
    const { memory, counters, keeper } = this.#options;
    const { session, sequence, answeredBelow } = request;
    const state = machine.requestState(session, sequence, answeredBelow, slot);
    if (state.type === 'no-session') return this.#refuseSession(caller, session);
    const deny = (reason: Reason): void => {
      if (isConfirmed) this.#refuse(caller, CODES.badRequest, reason);
      else this.#confirmed(caller, () => this.#operation(caller, request, body, true));
    };
    this.#touch(session, caller);
    if (slot === undefined) memory.forgetBelow(session, answeredBelow);
    switch (state.type) {
      case 'below':
        counters.add('dropped.below-window');
        return;
      case 'above':
        return deny('above-window');
      case 'answered': {
        counters.add('repeated.answered');
        if (
          operation.type === 'administer' &&
          this.#administration.repeated(`${session}/${sequence}`, caller)
        )
          return;
        const grantAttempt = memory.grantAttempt(session, sequence, slot);
        return this.#respond(caller, { type: 'answer', answer: asTold(state.answer, slot), grantAttempt });
      }
      case 'pending':
        counters.add('repeated.pending');
        this.#note(caller, request, slot);
        return this.#respond(caller, { type: 'ack' });
      case 'unseen':
        break;
    }
    // While a majority was asked, the state came to allow this append, but its bytes were returned. So the client has to
    // send them again.
    if (isConfirmed && operation.type === 'append')
      return this.#refuse(caller, CODES.unavailable, 'queue-full');
    // The state machine has not seen the request, but it may be in the log and not applied yet.
    if (memory.pending(session, sequence) !== null) {
      counters.add('repeated.pending');
      this.#note(caller, request, slot);
      return this.#acknowledge(caller, request, operation);
    }
    // An earlier leader has acknowledged this client's release of the lock. The client repeats that release first.
    if (slot !== undefined && !mayBeginIn(this.#options.term(), answeredBelow))
      return this.#refuse(caller, CODES.unavailable, 'queue-full');
    // The session's end is in the log, and nothing behind it is executed. The client's next attempt learns why.
    if (memory.isEnding(session)) return this.#refuse(caller, CODES.unavailable, 'queue-full');
    // The holder seems to be gone, and this client does not wait. Its next attempt may find the lock free.
    if (operation.type === 'acquire' && !operation.wait && keeper.mayPassOn({ session, ...operation }))
      return this.#refuse(caller, CODES.unavailable, 'queue-full');
    if (operation.type === 'acquire' && isOneTooMany(machine, { session, ...operation }))
      return deny('too-many-grants');
    const refused = this.#propose(caller, request, body);
    if (refused === 'version-too-low') deny(refused);
    else if (refused !== null) this.#refuse(caller, CODES.unavailable, refused);
  }

  /** Tells a client that its request is under way. */
  #acknowledge(caller: Caller, request: ClientRequest, operation: Operation): void {
    const { early, term } = this.#options;
    if (operation.type === 'release' && early.isKept(operation, request)) {
      if (request.answeredBelow === WILL_REPEAT)
        return this.#respond(caller, { type: 'released-early', term: term() });
      if (early.write() !== null) return;
    }
    this.#respond(caller, { type: 'ack' });
  }

  /** Appends a request to the log, or keeps it if it is an early release. Returns null, or the reason why it was refused. */
  #propose(caller: Caller, request: ClientRequest, { operation, slot }: OperationBody): Reason | null {
    const machine = this.#options.machine();
    const { keeper, early, propose } = this.#options;
    const { session, sequence, answeredBelow } = request;
    const completed = this.#completed(session, operation);
    const silent = keeper.silentWaiters(this.#passesOn(session, operation));
    // This attempt is noted first, since it came before the entry that may grant it.
    this.#note(caller, request, slot);
    const command: Command = {
      type: 'request',
      session,
      sequence,
      answeredBelow: slot === undefined ? answeredBelow : NOTHING_SAID,
      ...(slot === undefined ? {} : { slot }),
      operation: completed,
      silent,
      ...(needsTime(operation, machine) ? { timeMs: this.#options.time.now() } : {}),
    };
    const willRepeat = slot !== undefined && answeredBelow === WILL_REPEAT;
    const mayBeEarly = willRepeat && operation.type === 'release' && keeper.isUnthreatened(operation.token);
    if (mayBeEarly && early.mayKeep(session, operation)) {
      early.keep(operation.token, command);
      keeper.noteEnding(operation.token, 1);
      this.#options.counters.add('releases.early');
      this.#acknowledge(caller, request, operation);
      return null;
    }
    const proposed = propose(command, isGrowing(operation));
    if ('refused' in proposed) {
      this.#options.memory.withdraw(session, sequence);
      return proposed.refused;
    }
    if (operation.type === 'release') keeper.noteEnding(operation.token, 1);
    if (operation.type === 'force-release') {
      for (const grant of machine.grants(operation.lock))
        keeper.noteEnding(grant.token, Number.POSITIVE_INFINITY);
    }
    if (operation.type === 'close-session') {
      this.#options.memory.markEnding(session);
      for (const grant of machine.grantsOf(session)) keeper.noteEnding(grant.token, Number.POSITIVE_INFINITY);
    }
    return null;
  }

  /**
   * Adds what the leader decides. It raises a short ttl to one that survives a failover; sessions of the coursework may
   * have theirs shorter. It computes the digest that goes with an idempotency key.
   */
  #completed(session: number, operation: Operation): Operation {
    if (operation.type === 'once') {
      const digest = this.#options.crypto.digest(contentOf(operation.operation));
      return { ...operation, digest: hex(digest.subarray(0, DIGEST_BYTES)) };
    }
    if (operation.type !== 'acquire') return operation;
    const { ttlMs } = operation;
    const isExact = this.#options.machine().profileOf(session) === 'coursework';
    const floor = isExact ? COURSEWORK_TTL_MS : TTL_MIN_MS;
    return ttlMs >= floor ? operation : { ...operation, ttlMs: floor };
  }

  /** The locks that an operation may pass on to a waiter. */
  #passesOn(session: number, operation: Operation): Iterable<string> {
    switch (operation.type) {
      case 'release':
      case 'force-release':
      case 'cancel':
      case 'take-back':
        return [operation.lock];
      case 'close-session':
        return new Set([...this.#options.machine().grantsOf(session)].map((grant) => grant.lock));
      default:
        return [];
    }
  }

  #note(caller: Caller, { session, sequence }: ClientRequest, slot: number | undefined): void {
    const { memory, clock, positions } = this.#options;
    memory.received({ session, sequence, slot }, caller, { now: clock.now(), ...positions() });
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
      else run();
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
    const { memory, keeper, early, counters, telemetry, clock } = this.#options;
    // The client of an early release has not waited for this moment.
    const isEarly =
      command.type === 'request' &&
      command.operation.type === 'release' &&
      early.isAcknowledged(command.operation.token);
    if (command.type === 'open-session') this.#openings.applied(command.nonce, effects);
    for (const { session, sequence, answer } of effects.answers) {
      const waiting = memory.answered({ session, sequence }, index);
      if (waiting === null) continue;
      const { pending, grantAttempt } = waiting;
      // A request that another one's command answers has waited for a lock, so its time is not measured.
      const isOwn =
        command.type === 'request' && command.session === session && command.sequence === sequence;
      if (isOwn && command.operation.type === 'administer')
        this.#administration.applied(`${session}/${sequence}`, pending, command.operation.change);
      else this.#respond(pending, { type: 'answer', answer: asTold(answer, pending.slot), grantAttempt });
      if (isOwn && !isEarly) telemetry.answered(clock.now() - pending.arrivedAt);
    }
    if (command.type === 'request' && command.operation.type === 'release')
      keeper.noteReleased(command.operation.token);
    if (effects.refusedLate) counters.add('append.refused');
    for (const { cause } of effects.ended) counters.addKind('grant', cause);
    counters.add('grant.given', effects.granted.length);
    // Its session may have ended meanwhile, or its client may have closed it. One that waits for a lock is still noted.
    if (command.type === 'request' && !effects.executed) this.#notExecuted(command);
    for (const session of effects.endedSessions) this.#sessionEnded(session);
  }

  #notExecuted({ session, sequence, answeredBelow, slot }: Extract<Command, { type: 'request' }>): void {
    const { memory, machine } = this.#options;
    const pending = memory.pending(session, sequence);
    const { type } = machine().requestState(session, sequence, answeredBelow, slot);
    if (pending === null || type === 'pending') return;
    memory.withdraw(session, sequence);
    if (type === 'no-session') this.#refuse(pending, CODES.sessionEnded, 'session-unknown');
  }

  #sessionEnded(session: number): void {
    this.#options.counters.add('sessions.ended');
    for (const pending of this.#options.memory.allPending(session))
      this.#refuse(pending, CODES.sessionEnded, 'session-unknown');
    this.#options.memory.end(session);
  }

  /** This server no longer leads: no client waits here any more. */
  stopServing(): void {
    this.#openings.stopServing();
    this.#administration.stopServing();
    assert(!this.#options.keeper.serving, 'the lease keeper still serves');
  }
}
