/**
 * Numbered requests. The session table says whether a request is new, repeated, in progress or old. A new request goes
 * into the log, and its answer back to the client.
 *
 * Invariants: while a request is under way, this leader proposes it at most once; code 5 is sent only for what was never
 * appended; before a leader denies a request because of the state, a majority confirms that it still leads.
 */

import { critical } from '../../base/assert.ts';
import { CODES, type Code, type Reason } from '../../base/codes.ts';
import { HOLDERS_MAX } from '../../base/limits.ts';
import type { Command, Effects, Operation } from '../../state-machine/commands.ts';
import type { Machine } from '../../state-machine/machine.ts';
import type { ClientRequest, RequestBody, ResponseBody } from '../../wire/client-messages.ts';
import { mayBeginIn, NOTHING_SAID, WILL_REPEAT } from '../../wire/deferred-release.ts';
import { isGrowing } from '../replica/admission.ts';
import type { Administration } from './administration.ts';
import type { Caller, ClientServiceOptions } from './client-service.ts';
import { completed, needsTime } from './completion.ts';
import { leaseConflict } from './lease-sessions.ts';
import type { Quotas } from './quotas.ts';
import { asTold } from './told.ts';

type Acquire = Extract<Operation, { type: 'acquire' }>;
type OperationBody = Extract<RequestBody, { type: 'operation' }>;

export interface OperationsOptions extends ClientServiceOptions {
  readonly administration: Administration;
  readonly quotas: Quotas;
  readonly respond: (to: Caller, body: ResponseBody) => void;
  readonly refuse: (to: Caller, code: Code, reason: Reason) => void;
  /** Tells the client that its session has ended. */
  readonly refuseSession: (to: Caller, session: number) => void;
  /** Calls `run` once a majority has confirmed that this server leads. */
  readonly confirmed: (caller: Caller, run: () => void) => void;
  /** Notes that the server has heard from a session. */
  readonly touch: (session: number, caller: Caller) => void;
}

/** Whether there is no room for another holder. A holder that enters its lock once more is not another one. */
function isOneTooMany(machine: Machine, session: number, { owner, lock }: Acquire): boolean {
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
   * @param onCopied - called once the log has its own copy of the request. Until then the request's bytes must stay valid.
   * @param isConfirmed - a majority has just confirmed that this server leads, so it may deny what the state forbids
   */
  receive(
    caller: Caller,
    request: ClientRequest,
    body: OperationBody,
    onCopied: () => void,
    isConfirmed = false,
  ): void {
    const { operation, slot } = body;
    const machine = this.#options.machine();
    const { memory, counters } = this.#options;
    const { session, sequence, answeredBelow } = request;
    const state = machine.requestState(session, sequence, answeredBelow, slot);
    if (state.type === 'no-session') return this.#options.refuseSession(caller, session);
    const deny = (reason: Reason, code: Code = CODES.badRequest): void => {
      if (isConfirmed) this.#options.refuse(caller, code, reason);
      else this.#options.confirmed(caller, () => this.receive(caller, request, body, onCopied, true));
    };
    this.#options.touch(session, caller);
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
          this.#options.administration.repeated(`${session}/${sequence}`, caller)
        )
          return;
        const grantAttempt = memory.grantAttempt(session, sequence, slot);
        return this.#options.respond(caller, {
          type: 'answer',
          answer: asTold(state.answer, slot),
          grantAttempt,
        });
      }
      case 'pending':
        counters.add('repeated.pending');
        this.#note(caller, request, slot);
        return this.#options.respond(caller, { type: 'ack' });
      case 'unseen':
        break;
    }
    this.#begin(caller, request, body, onCopied, deny);
  }

  /** Proposes a request that the state machine has not seen, unless something speaks against it. */
  #begin(
    caller: Caller,
    request: ClientRequest,
    body: OperationBody,
    onCopied: () => void,
    deny: (reason: Reason, code?: Code) => void,
  ): void {
    const { operation, slot } = body;
    const { session, sequence, answeredBelow } = request;
    const { memory, counters, keeper, quotas } = this.#options;
    // The state machine has not seen the request, but it may be in the log and not applied yet.
    if (memory.pending(session, sequence) !== null) {
      counters.add('repeated.pending');
      this.#note(caller, request, slot);
      return this.#acknowledge(caller, request, operation);
    }
    // An earlier leader has acknowledged this client's release of the lock. The client repeats that release first.
    if (slot !== undefined && !mayBeginIn(this.#options.term(), answeredBelow))
      return this.#options.refuse(caller, CODES.unavailable, 'release-pending');
    // The session's end is in the log, and nothing behind it is executed. The client's next attempt learns why.
    if (memory.isEnding(session)) return this.#options.refuse(caller, CODES.unavailable, 'session-ending');
    // The holder seems to be gone, and this client does not wait. Its next attempt may find the lock free.
    if (operation.type === 'acquire' && !operation.wait && keeper.mayPassOn({ session, ...operation }))
      return this.#options.refuse(caller, CODES.unavailable, 'lease-expiring');
    if (operation.type === 'acquire' && isOneTooMany(this.#options.machine(), session, operation))
      return deny('too-many-grants');
    const noRoom = quotas.refusal(session, operation);
    if (noRoom !== null) return deny(noRoom, CODES.unavailable);
    let refused: Reason | null = 'internal-error';
    try {
      refused = this.#propose(caller, request, body);
    } finally {
      // Otherwise the client's retry would be acknowledged, and never answered.
      if (refused !== null) memory.withdraw(session, sequence);
    }
    if (refused === null) onCopied();
    else if (refused === 'version-too-low') deny(refused);
    else this.#options.refuse(caller, CODES.unavailable, refused);
  }

  /** Tells a client that its request is under way. */
  #acknowledge(caller: Caller, request: ClientRequest, operation: Operation): void {
    const { early, term } = this.#options;
    if (operation.type === 'release' && early.isKept(operation, request)) {
      if (request.answeredBelow === WILL_REPEAT)
        return this.#options.respond(caller, { type: 'released-early', term: term() });
      if (early.write() !== null) return;
    }
    this.#options.respond(caller, { type: 'ack' });
  }

  /** Appends a request to the log, or keeps it if it is an early release. Returns null, or the reason why it was refused. */
  #propose(caller: Caller, request: ClientRequest, { operation, slot }: OperationBody): Reason | null {
    const machine = this.#options.machine();
    const { keeper, early, propose } = this.#options;
    const { session, sequence, answeredBelow } = request;
    const silent = keeper.silentWaiters(this.#passesOn(session, operation));
    const command: Command = {
      type: 'request',
      session,
      sequence,
      answeredBelow: slot === undefined ? answeredBelow : NOTHING_SAID,
      operation: completed(operation, session, this.#options),
      silent,
      ...(slot === undefined ? {} : { slot }),
      ...(needsTime(operation, machine) ? { timeMs: this.#options.time.now() } : {}),
    };
    // This attempt is noted first, since it came before the entry that may grant it.
    this.#note(caller, request, slot);
    const willRepeat = slot !== undefined && answeredBelow === WILL_REPEAT;
    const mayBeEarly = willRepeat && operation.type === 'release' && keeper.isUnthreatened(operation.token);
    if (mayBeEarly && early.mayKeep(session, operation)) {
      return critical(() => {
        early.keep(operation.token, command);
        keeper.noteEnding(operation.token, 1);
        this.#options.counters.add('releases.early');
        this.#acknowledge(caller, request, operation);
        return null;
      });
    }
    const proposed = propose(command, isGrowing(operation));
    if ('refused' in proposed) return proposed.refused;
    critical(() => this.#proposed(session, operation));
    return null;
  }

  /** Notes what an operation in the log will end, and what it will take up. */
  #proposed(session: number, operation: Operation): void {
    const machine = this.#options.machine();
    const { keeper, quotas } = this.#options;
    quotas.charge(session, operation);
    if (operation.type === 'release') keeper.noteEnding(operation.token, 1);
    if (operation.type === 'force-release') {
      for (const grant of machine.grants(operation.lock))
        keeper.noteEnding(grant.token, Number.POSITIVE_INFINITY);
    }
    if (operation.type === 'close-session') {
      this.#options.memory.markEnding(session);
      for (const grant of machine.grantsOf(session)) keeper.noteEnding(grant.token, Number.POSITIVE_INFINITY);
    }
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
    const { lastIndex, appliedIndex } = positions();
    memory.received({ session, sequence, slot }, caller, {
      now: clock.now(),
      lastIndex,
      appliedIndex,
    });
  }

  /** A command was applied at `index`: sends its answers to the clients that wait for them here. */
  applied(index: number, command: Command, effects: Effects): void {
    const { memory, keeper, early, counters, telemetry, clock } = this.#options;
    // The client of an early release has not waited for this moment.
    const isEarly =
      command.type === 'request' &&
      command.operation.type === 'release' &&
      early.isAcknowledged(command.operation.token);
    for (const { session, sequence, answer } of effects.answers) {
      const waiting = memory.answered({ session, sequence }, index);
      if (waiting === null) continue;
      const { pending, grantAttempt } = waiting;
      // A request that another one's command answers has waited for a lock, so its time is not measured.
      const isOwn =
        command.type === 'request' && command.session === session && command.sequence === sequence;
      if (isOwn && command.operation.type === 'administer')
        this.#options.administration.applied(`${session}/${sequence}`, pending, command.operation.change);
      else
        this.#options.respond(pending, {
          type: 'answer',
          answer: asTold(answer, pending.slot),
          grantAttempt,
        });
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
    if (type === 'no-session') this.#options.refuse(pending, CODES.sessionEnded, 'session-unknown');
  }

  #sessionEnded(session: number): void {
    this.#options.counters.add('sessions.ended');
    for (const pending of this.#options.memory.allPending(session))
      this.#options.refuse(pending, CODES.sessionEnded, 'session-unknown');
    this.#options.memory.end(session);
  }
}
