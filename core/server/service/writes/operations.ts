/**
 * Handles sequenced requests (writes and lock operations). The session table classifies a request as new, pending,
 * completed or outside the window. A new request is proposed, and its result is sent once the entry is applied.
 *
 * Invariants:
 * - This leader proposes a pending request at most once.
 * - Code 5 (unavailable) is sent only for a request that was never appended.
 * - A refusal that depends on the state is sent only after a majority has confirmed leadership.
 */

import { assert, critical } from '../../../base/assert.ts';
import type { AuditLog } from '../../../base/audit.ts';
import { CODES, type Code, type Reason } from '../../../base/codes.ts';
import { HOLDERS_MAX, RECORD_TIME_MS_MAX } from '../../../base/limits.ts';
import type { Command, Effects, Operation, OperationResult } from '../../../state-machine/commands.ts';
import type { Machine } from '../../../state-machine/machine.ts';
import { auditedAction } from '../../../wire/audited.ts';
import type { ClientRequest, RequestBody } from '../../../wire/client-messages.ts';
import type { Crypto } from '../../../wire/seal.ts';
import { locksFreedBy, needsTime, needsWallClock } from '../../../wire/traits.ts';
import type { Counters } from '../../counters.ts';
import type { PauseAwareTime } from '../../pause-aware-clock.ts';
import type { Proposer, ReplicatedState } from '../../replica/interface.ts';
import type { Telemetry } from '../../telemetry.ts';
import type { Administration } from '../admin/administration.ts';
import type { LeaseKeeper } from '../leases/lease-keeper.ts';
import { leaseConflict } from '../leases/lease-sessions.ts';
import type { DeferredReleases } from '../proposals/deferred-releases.ts';
import type { Responder } from '../responses/responder.ts';
import type { Caller } from '../responses/response-sender.ts';
import type { ClusterTime } from '../retention/cluster-time.ts';
import type { Trimmer } from '../retention/trimmer.ts';
import type { ClientNames } from '../sessions/client-names.ts';
import type { SessionActivity } from '../sessions/session-activity.ts';
import type { SessionMemory } from '../sessions/session-memory.ts';
import { completeOperation } from './completion.ts';
import type { Quotas } from './quotas.ts';

type Acquire = Extract<Operation, { type: 'acquire' }>;
type OperationBody = Extract<RequestBody, { type: 'operation' }>;

export interface OperationsOptions {
  readonly replica: ReplicatedState;
  readonly proposer: Proposer;
  readonly deferredReleases: DeferredReleases;
  readonly responder: Responder;
  readonly sessions: SessionActivity;
  readonly memory: SessionMemory;
  readonly names: ClientNames;
  readonly audit: AuditLog;
  readonly leaseKeeper: LeaseKeeper;
  readonly administration: Administration;
  readonly quotas: Quotas;
  readonly trimmer: Pick<Trimmer, 'proposed'>;
  readonly time: ClusterTime;
  readonly wallClock: () => number;
  readonly clock: PauseAwareTime;
  readonly crypto: Pick<Crypto, 'digest'>;
  readonly counters: Counters;
  readonly telemetry: Telemetry;
}

/** Whether the acquire would exceed HOLDERS_MAX. A reentrant acquire adds no holder. */
function exceedsHolderLimit(machine: Machine, session: number, { owner, lock }: Acquire): boolean {
  const { grants, waiters } = machine.counts;
  if (grants + waiters < HOLDERS_MAX) return false;
  return ![...machine.grants(lock)].some((grant) => grant.session === session && grant.owner === owner);
}

export class Operations {
  readonly #options: OperationsOptions;

  constructor(options: OperationsOptions) {
    this.#options = options;
  }

  /**
   * @param onCopied - called once the log has its own copy of the request. Until then its bytes must stay valid.
   * @param isConfirmed - a majority has just confirmed leadership, so a refusal may rely on the local state
   */
  receive(
    caller: Caller,
    request: ClientRequest,
    body: OperationBody,
    onCopied: () => void,
    isConfirmed = false,
  ): void {
    const { operation, slot } = body;
    const machine = this.#options.replica.machine;
    const { memory, counters } = this.#options;
    const { session, sequence, answeredBelow = 1 } = request;
    const state = machine.requestState(session, sequence, answeredBelow, slot);
    if (state.type === 'no-session') return this.#options.responder.refuseSession(caller, session);
    const deny = (reason: Reason, code: Code = CODES.badRequest): void => {
      if (isConfirmed) this.#options.responder.refuse(caller, code, reason);
      else
        this.#options.responder.whenConfirmed(caller, () =>
          this.receive(caller, request, body, onCopied, true),
        );
    };
    this.#options.sessions.touch(session, caller);
    if (slot === undefined) memory.forgetBelow(session, answeredBelow);
    const conflict = operation.type === 'acquire' ? leaseConflict(machine, session, operation) : null;
    if (conflict !== null) return deny(conflict);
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
          this.#options.administration.respondToRetry(`${session}/${sequence}`, caller)
        )
          return;
        const grantAttempt = memory.grantAttempt(session, sequence, slot);
        return this.#options.responder.respond(caller, {
          type: 'answer',
          answer: toClientResult(state.answer),
          grantAttempt,
        });
      }
      case 'pending':
        counters.add('repeated.pending');
        this.#recordAttempt(caller, request, slot);
        return this.#options.responder.respond(caller, { type: 'ack' });
      case 'unseen':
        break;
    }
    this.#begin(caller, request, body, onCopied, deny);
  }

  /** Checks and proposes a request that the state machine has not seen. */
  #begin(
    caller: Caller,
    request: ClientRequest,
    body: OperationBody,
    onCopied: () => void,
    deny: (reason: Reason, code?: Code) => void,
  ): void {
    const { operation, slot } = body;
    const { session, sequence, onlyInTerm } = request;
    const { memory, counters, leaseKeeper, quotas } = this.#options;
    // The state machine has not seen the request, but it may be in the log and not applied yet.
    if (memory.pending(session, sequence) !== null) {
      counters.add('repeated.pending');
      this.#recordAttempt(caller, request, slot);
      return this.#acknowledge(caller, request, operation);
    }
    // A previous leader acknowledged a deferred release of this client. The client must resend that release first.
    if (onlyInTerm !== undefined && onlyInTerm !== this.#options.replica.term)
      return this.#options.responder.refuse(caller, CODES.unavailable, 'release-pending');
    // An entry that ends the session is in the log, so this request would not execute. The client's retry learns that
    // the session has ended.
    if (memory.isEnding(session))
      return this.#options.responder.refuse(caller, CODES.unavailable, 'session-ending');
    // The holder's lease has expired, and this acquire is non-blocking. The client's retry may find the lock free.
    if (
      operation.type === 'acquire' &&
      !operation.wait &&
      leaseKeeper.mayBecomeFree({ session, ...operation })
    )
      return this.#options.responder.refuse(caller, CODES.unavailable, 'lease-expiring');
    if (operation.type === 'acquire' && exceedsHolderLimit(this.#options.replica.machine, session, operation))
      return deny('too-many-grants');
    const quotaRefusal = quotas.refusal(session, operation);
    if (quotaRefusal !== null) return deny(quotaRefusal, CODES.unavailable);
    let refused: Reason | null = 'internal-error';
    try {
      refused = this.#propose(caller, request, body);
    } finally {
      // Forget a request that was not proposed. Otherwise the client's retry would be acknowledged but never completed.
      if (refused !== null) memory.withdraw(session, sequence);
    }
    if (refused === null) onCopied();
    else if (refused === 'version-too-low') deny(refused);
    else this.#options.responder.refuse(caller, CODES.unavailable, refused);
  }

  /** Acknowledges a pending request. */
  #acknowledge(caller: Caller, request: ClientRequest, operation: Operation): void {
    const { deferredReleases, replica } = this.#options;
    if (operation.type === 'release' && deferredReleases.isBuffered(operation, request)) {
      if (request.willRetry === true)
        return this.#options.responder.respond(caller, { type: 'release-deferred', term: replica.term });
      if (deferredReleases.flush() !== null) return;
    }
    this.#options.responder.respond(caller, { type: 'ack' });
  }

  /** Proposes a request, or buffers it as a deferred release. Returns the reason for a refusal, or null. */
  #propose(caller: Caller, request: ClientRequest, { operation, slot }: OperationBody): Reason | null {
    const machine = this.#options.replica.machine;
    const { leaseKeeper, proposer, deferredReleases, trimmer } = this.#options;
    const { session, sequence, answeredBelow = 1 } = request;
    const sessionLocks = () => new Set([...machine.grantsOf(session)].map((grant) => grant.lock));
    const unresponsive = leaseKeeper.unresponsiveWaiters(locksFreedBy(operation, sessionLocks));
    const hasAgeLimit = (log: string): boolean => machine.keeps.get(log).ageMs !== undefined;
    const command: Command = {
      type: 'request',
      session,
      sequence,
      answeredBelow,
      operation: completeOperation(operation, session, this.#options),
      unresponsive,
      ...(slot === undefined ? {} : { slot }),
      ...(needsTime(operation, hasAgeLimit) ? { timeMs: this.#options.time.now() } : {}),
      ...(needsWallClock(operation) ? { wallMs: this.#wallMs() } : {}),
    };
    // Record this attempt first: it must precede the entry that may grant the lock.
    this.#recordAttempt(caller, request, slot);
    const mayBeDeferred =
      request.willRetry === true &&
      operation.type === 'release' &&
      leaseKeeper.isLeaseIntact(operation.token);
    if (mayBeDeferred && deferredReleases.mayDefer(session, operation)) {
      return critical(() => {
        deferredReleases.defer(operation.token, command);
        leaseKeeper.markEnding(operation.token, 1);
        this.#options.counters.add('releases.early');
        this.#acknowledge(caller, request, operation);
        return null;
      });
    }
    const proposed = proposer.propose(command);
    if ('refused' in proposed) return proposed.refused;
    trimmer.proposed(command, proposed.index);
    critical(() => this.#proposed(session, operation));
    return null;
  }

  /** The clock is not adjusted to earlier records, or one leader in the future would spoil all later times. */
  #wallMs(): number {
    return Math.min(Math.max(0, Math.floor(this.#options.wallClock())), RECORD_TIME_MS_MAX);
  }

  /** Charges a proposed operation to its quota, and marks the grants and the session that it will end. */
  #proposed(session: number, operation: Operation): void {
    const machine = this.#options.replica.machine;
    const { leaseKeeper, quotas } = this.#options;
    quotas.charge(session, operation);
    if (operation.type === 'release') leaseKeeper.markEnding(operation.token, 1);
    if (operation.type === 'force-release') {
      for (const grant of machine.grants(operation.lock))
        if (grant.token <= (operation.upToToken ?? grant.token))
          leaseKeeper.markEnding(grant.token, Number.POSITIVE_INFINITY);
    }
    if (operation.type === 'close-session') {
      this.#options.memory.markEnding(session);
      for (const grant of machine.grantsOf(session))
        leaseKeeper.markEnding(grant.token, Number.POSITIVE_INFINITY);
    }
  }

  #recordAttempt(caller: Caller, { session, sequence }: ClientRequest, slot: number | undefined): void {
    const { memory, clock, replica } = this.#options;
    const arrival = { now: clock.now(), lastIndex: replica.lastIndex, appliedIndex: replica.appliedIndex };
    memory.received({ session, sequence, slot }, caller, arrival);
  }

  /** Sends the results of the command applied at `index` to the clients that wait on this server. */
  applied(index: number, command: Command, effects: Effects): void {
    const { memory, leaseKeeper, deferredReleases, responder, counters, telemetry, clock } = this.#options;
    const { names, audit } = this.#options;
    // A deferred release was acknowledged earlier, so its latency is not measured here.
    const isDeferred =
      command.type === 'request' &&
      command.operation.type === 'release' &&
      deferredReleases.isAcknowledged(command.operation.token);
    for (const { session, sequence, answer } of effects.answers) {
      const waiting = memory.complete({ session, sequence }, index);
      if (waiting === null) continue;
      const { pending, grantAttempt } = waiting;
      // A request completed by another command was queued for a lock, so its latency is not measured.
      const isOwnCommand =
        command.type === 'request' && command.session === session && command.sequence === sequence;
      const operation = isOwnCommand ? command.operation : null;
      const actor = { client: names.of({ session, owner: 0 }), address: pending.remote.address };
      if (operation?.type === 'administer')
        this.#options.administration.applied(`${session}/${sequence}`, pending, operation.change, actor);
      else {
        const result = toClientResult(answer);
        responder.respond(pending, { type: 'answer', answer: result, grantAttempt });
        if (operation && result.code === CODES.done) audit.record(auditedAction(operation, effects), actor);
      }
      if (isOwnCommand && !isDeferred) telemetry.recordLatency(clock.now() - pending.arrivedAt);
    }
    if (command.type === 'request' && command.operation.type === 'release')
      leaseKeeper.markReleased(command.operation.token);
    if (effects.hasStaleToken) counters.add('append.refused');
    for (const { cause } of effects.ended) counters.addKind('grant', cause);
    counters.add('grant.given', effects.granted.length);
    // The session may have expired or been closed since the proposal. A queued acquire stays pending.
    if (command.type === 'request' && !effects.executed) this.#handleNotExecuted(command);
    for (const session of effects.endedSessions) this.#sessionEnded(session);
  }

  stopServing(): void {
    this.#options.quotas.stopServing();
    assert(!this.#options.leaseKeeper.serving, 'the lease keeper must stop first');
  }

  #handleNotExecuted(command: Extract<Command, { type: 'request' }>): void {
    const { session, sequence, answeredBelow, slot } = command;
    const { memory, replica } = this.#options;
    const pending = memory.pending(session, sequence);
    const { type } = replica.machine.requestState(session, sequence, answeredBelow, slot);
    if (pending === null || type === 'pending') return;
    memory.withdraw(session, sequence);
    if (type === 'no-session') this.#options.responder.refuse(pending, CODES.sessionEnded, 'session-unknown');
  }

  #sessionEnded(session: number): void {
    this.#options.counters.add('sessions.ended');
    for (const pending of this.#options.memory.allPending(session))
      this.#options.responder.refuse(pending, CODES.sessionEnded, 'session-unknown');
    this.#options.memory.end(session);
  }
}

/**
 * Maps a result of the state machine to the result that the client receives. An append without the guard lock's token
 * gets code 2 (not the holder). The replicated state stores code 4 (bad request), which is part of its format.
 */
function toClientResult(result: OperationResult): OperationResult {
  return result.reason === 'not-guarded-by-this-lock' ? { ...result, code: CODES.notHolder } : result;
}
