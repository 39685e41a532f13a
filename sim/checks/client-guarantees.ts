/**
 * What leaders promise to clients. Each promise is checked where a server gives it, or where a client relies on it.
 *
 * - Reads: a confirmed read sees everything that was committed on any server when the client asked for it (ReadIndex,
 *   Raft dissertation §6.4).
 * - Renewals: a leader does not renew a lease if another server already led a later term when the client asked. Nor
 *   does it renew a lease whose end is in its log.
 * - Deadlines: a holder counts its deadline from a moment at which the lease had not begun yet.
 * - Members: when a server confirms a change of members, the change is committed.
 * - Patience: when a server says that a request is under way, it is.
 * - Refusals: a server that does not lead still answers stale reads. A full disk keeps no client from freeing
 *   something.
 * - Turns: a lock goes to the client that came first. If a client waits, the leader takes the lock from a holder whose
 *   lease is over.
 * - Bound keys: a leader ends a lease that is over if keys are bound to it, though no client waits.
 * - Time: the time with leaders, as entries tell it, is never ahead of the real one.
 * - Ends: when a server says that a session or a grant is over, no server that has applied more entries still knows it.
 */

import type { Reason } from '../../core/base/codes.ts';
import { CLOCK_DRIFT_MAX } from '../../core/base/limits.ts';
import { findMember } from '../../core/raft/configuration.ts';
import type { Raft } from '../../core/raft/raft.ts';
import type { Server } from '../../core/server/server.ts';
import type { Command, Grant, Operation } from '../../core/state-machine/commands.ts';
import type { Machine } from '../../core/state-machine/machine.ts';
import type { Endpoint } from '../../core/transport/interface.ts';
import { decodeRequest, decodeResponse, MESSAGE_FAMILIES } from '../../core/wire/client-codec.ts';
import type { RequestBody } from '../../core/wire/client-messages.ts';
import { decodeCommand } from '../../core/wire/command-codec.ts';
import { GUARDED } from '../clients/simulated-client.ts';
import type { DriftingClock } from '../world/clock.ts';
import type { Events } from '../world/events.ts';
import { falseDenial } from './denials.ts';
import type { Invariants } from './invariants.ts';

/** How much rounding may change a time. */
const ROUNDING_MS = 0.001;

/** If a client waits, a lease that is over must be ended within this time. */
const OVERDUE_MS = 1_000;
/**
 * How often a leader's locks are checked. If more than LOOK_MS_MAX has passed since the last check, the server was
 * paused.
 */
const LOOK_EVERY_MS = 50;
const LOOK_MS_MAX = 250;

const SMALL_BYTES = 500;

/** Operations that make room, or that let other clients go on. */
const FREEING: ReadonlySet<string> = new Set<Operation['type']>([
  ...(['release', 'force-release', 'cancel', 'take-back', 'close-session'] as const),
  ...(['delete-log', 'trim-log', 'kv-delete'] as const),
]);

interface Asked {
  readonly session: number;
  /** 0: the request has no number. */
  readonly sequence: number;
  readonly slot: number | undefined;
  /** The token of the grant that the client wants to renew; null: the request is no renewal. */
  readonly token: number | null;
  /** The latest term that had a leader when the request arrived. */
  readonly term: number;
  /** The reasons for which the server must not refuse the request. */
  readonly never: readonly Reason[];
  /** The node that is to be a member, or is to be none; null: the request asks for no such change. */
  readonly change: { readonly node: string; readonly isMember: boolean } | null;
  /**
   * How far the log was committed when the request arrived. For a numbered change it is when the first copy arrived, since
   * the leader repeats its first answer to a late one.
   */
  readonly committed: number;
}

interface First {
  readonly session: number;
  readonly sequence: number;
  readonly token: number;
}

interface Queues {
  readonly index: number;
  readonly first: ReadonlyMap<string, First>;
}

interface Reign {
  readonly term: number;
  /** When the server began to serve as leader, or went on after a pause. */
  readonly since: number;
  lookedAt: number;
  /**
   * `entered`: when a client last entered each grant, by token. This begins the grant's lease anew.
   *
   * `appliedIndex`: the entry up to which `entered` is known.
   */
  appliedIndex: number;
  readonly entered: Map<number, number>;
  /** By lock: since when there has been a waiting client that the server hears. */
  readonly awaited: Map<string, number>;
  /** By token: since when keys have been bound to it. A client may bind a key after its lease is over. */
  bound: Map<number, number>;
  /** By token: when the log last held a release or an end of it that was not applied yet. */
  readonly leaving: Map<number, number>;
}

type Inside = Server['inside'];

export class PromisesToClients {
  readonly #events: Events;
  readonly #invariants: Invariants;
  readonly #fail: (problem: string) => void;
  /** By token: the earliest time at which the lease may have begun, or may have been renewed last. */
  readonly #leases = new Map<number, number>();
  #tokens = 0;
  /**
   * What the last check of each server's queues found: how far the server had applied its log, the client that waited
   * first for each lock, and the lock's newest token.
   */
  readonly #queues = new Map<string, Queues>();
  /** By server, while it serves as leader. */
  readonly #reigns = new Map<string, Reign>();
  /** When a client's request for a lock last came to a server, by server, session and the request's number. */
  readonly #waiters = new Map<string, number>();

  constructor(events: Events, invariants: Invariants, fail: (problem: string) => void) {
    this.#events = events;
    this.#invariants = invariants;
    this.#fail = fail;
  }

  /** Called with the number of tokens that some server has given out so far. */
  issued(tokens: number): void {
    while (this.#tokens < tokens) {
      this.#tokens += 1;
      this.#leases.set(this.#tokens, this.#events.now);
    }
  }

  /** First come, first served: no client gets a lock before the client that waits first. */
  served(node: string, machine: Machine): void {
    const before = this.#queues.get(node);
    const { index, timeMs } = machine;
    if (before?.index === index) return;
    if (timeMs > this.#events.now * (1 + CLOCK_DRIFT_MAX) + 1)
      this.#fail(`${node} counts ${timeMs} ms with leaders, and only ${this.#events.now} ms have passed`);
    const first = new Map<string, First>();
    for (const lock of Object.keys(GUARDED)) {
      const [waiter] = machine.waiters(lock);
      if (waiter === undefined) continue;
      const { session, sequence, mode } = waiter;
      let token = 0;
      let isShared = true;
      for (const grant of machine.grants(lock)) {
        token = Math.max(token, grant.token);
        isShared &&= grant.mode === 'shared';
      }
      if (isShared && mode === 'shared')
        this.#fail(`session ${session} waits first for lock ${lock} on ${node}, and could share it`);
      first.set(lock, { session, sequence, token });
      const then = before?.first.get(lock);
      const stays = then?.session === session && then.sequence === sequence;
      // A server that has restarted goes through the same entries once more.
      if (stays && token > then.token && index > (before?.index ?? 0))
        this.#fail(`token ${token} of lock ${lock} is granted past session ${session}, which waits first`);
    }
    this.#queues.set(node, { index, first });
  }

  /**
   * A serving leader does not forget a client that waits and is heard. It takes the lock from a holder that has not
   * renewed its lease.
   */
  passedOn(node: string, inside: Inside): void {
    const { raft, machine, appliedIndex } = inside;
    const { now } = this.#events;
    const known = this.#reigns.get(node);
    if (!raft.serving) {
      if (known !== undefined) this.#reigns.delete(node);
      return;
    }
    const goesOn = known?.term === raft.term && now - known.lookedAt <= LOOK_MS_MAX;
    if (goesOn && now - known.lookedAt < LOOK_EVERY_MS) return;
    const reign: Reign = goesOn
      ? known
      : {
          term: raft.term,
          since: now,
          lookedAt: now,
          appliedIndex,
          entered: new Map(),
          awaited: new Map(),
          bound: new Map(),
          leaving: new Map(),
        };
    reign.lookedAt = now;
    noteEntered(reign, inside);
    this.#reigns.set(node, reign);
    reign.bound = new Map(
      Array.from(machine.kv.boundTokens(), (token) => [token, reign.bound.get(token) ?? now]),
    );
    for (const [token, boundSince] of reign.bound) {
      if (this.#isOverdue(reign, inside, token, boundSince))
        this.#fail(`${node} leaves the keys of token ${token}, whose lease is over`);
    }
    for (const lock of Object.keys(GUARDED)) {
      const isAwaited = [...machine.waiters(lock)].some(
        ({ session, sequence, resendMs }) =>
          now - (this.#waiters.get(`${node} ${session} ${sequence}`) ?? 0) < 2 * resendMs,
      );
      if (!isAwaited) {
        reign.awaited.delete(lock);
        continue;
      }
      const awaitedSince = reign.awaited.get(lock) ?? now;
      reign.awaited.set(lock, awaitedSince);
      for (const { token } of machine.grants(lock)) {
        if (this.#isOverdue(reign, inside, token, awaitedSince))
          this.#fail(
            `${node} leaves lock ${lock} to token ${token}, whose lease is over, and a client waits`,
          );
      }
    }
  }

  /** Whether the leader should have ended a grant by now. It has had a reason to do so since `wantedSince`. */
  #isOverdue(reign: Reign, inside: Inside, token: number, wantedSince: number): boolean {
    const { now } = this.#events;
    const grant = inside.machine.grant(token);
    const began = Math.max(reign.since, this.#leases.get(token) ?? 0, reign.entered.get(token) ?? 0);
    const overAt = began + (grant?.ttlMs ?? 0) * (1 + 2 * CLOCK_DRIFT_MAX);
    if (now < overAt) return false;
    // The leader first applies a release that is in its log, even if the holder has entered the lock twice.
    if (endInLog(inside, token, 1) !== null) reign.leaving.set(token, now);
    return now - Math.max(overAt, wantedSince, reign.leaving.get(token) ?? 0) >= OVERDUE_MS;
  }

  /** Called when a client believes that it holds a lock until `deadline`, on its own clock. */
  believed(
    { token, ttlMs, deadline }: { readonly token: number; readonly ttlMs: number; readonly deadline: number },
    clock: DriftingClock,
  ): void {
    const countedFrom = clock.toWorld(deadline - ttlMs * (1 - CLOCK_DRIFT_MAX));
    const began = this.#leases.get(token) ?? 0;
    if (countedFrom <= began + ROUNDING_MS) return;
    this.#fail(
      `the holder of token ${token} counts its deadline from ${countedFrom.toFixed(3)}, after its lease began at ${began.toFixed(3)}`,
    );
  }

  watchReads(node: string, raft: Raft): void {
    const confirm = raft.confirm.bind(raft);
    const ready = raft.ready.bind(raft);
    const asked = new Map<number, number>();
    raft.confirm = (id) => {
      asked.set(id, this.#invariants.committed);
      return confirm(id);
    };
    raft.ready = (now) => {
      const result = ready(now);
      for (const { id, index } of result.confirmed) {
        const needed = asked.get(id) ?? 0;
        asked.delete(id);
        if (index < needed)
          this.#fail(
            `${node} confirms a read at entry ${index}, and ${needed} was committed when it was asked for`,
          );
      }
      return result;
    };
  }

  /** `inside`: the state of this server. `servers`: the states of all running servers. */
  watchAnswers(
    node: string,
    endpoint: Endpoint,
    { inside, servers }: { readonly inside: () => Inside | null; readonly servers: () => readonly Inside[] },
  ): void {
    const onMessage = endpoint.onMessage.bind(endpoint);
    const reply = endpoint.reply.bind(endpoint);
    const requests = new Map<string, Asked>();
    const firstCopies = new Map<string, Asked>();
    endpoint.onMessage = (handler) =>
      onMessage((from, message) => {
        const request = message[0] === MESSAGE_FAMILIES.clientRequest ? decodeRequest(message) : null;
        if (request?.ok === true) {
          const { request: id, attempt, session, sequence, body } = request.value;
          const token = body.type === 'renew' ? body.token : null;
          const number = `${session} ${sequence}`;
          const asked = {
            session,
            sequence,
            slot: body.type === 'operation' ? body.slot : undefined,
            token,
            term: this.#invariants.latestTerm,
            never: neverRefused(body),
            change: changeOf(body),
            committed: firstCopies.get(number)?.committed ?? this.#invariants.committed,
          };
          if (asked.change !== null && sequence > 0) firstCopies.set(number, asked);
          const transmission = `${from.boot} ${id} ${attempt}`;
          // A large request may come twice, in the parts of two messages.
          if (requests.has(transmission) && message.length < SMALL_BYTES)
            this.#fail(`${node} takes attempt ${attempt} of a request twice, as an eavesdropper recorded it`);
          requests.set(transmission, asked);
          if (body.type === 'operation' && body.operation.type === 'acquire')
            this.#waiters.set(`${node} ${session} ${sequence}`, this.#events.now);
        }
        handler(from, message);
      });
    endpoint.reply = (to, message) => {
      const response = message[0] === MESSAGE_FAMILIES.clientResponse ? decodeResponse(message) : null;
      if (response?.ok === true) {
        const { request: id, attempt, body } = response.value;
        if (body.type === 'renewed') {
          const renewal = requests.get(`${to.boot} ${id} ${body.confirmedAttempt}`);
          if (renewal !== undefined) this.#renewed(node, inside(), renewal);
        } else if (body.type === 'leased') {
          const renewal = requests.get(`${to.boot} ${id} ${body.confirmedAttempt}`);
          if (renewal !== undefined && body.token > 0)
            this.#renewed(node, inside(), { ...renewal, token: body.token });
        } else if (body.type === 'changed' || (body.type === 'answer' && body.answer.code === 0)) {
          this.#changed(node, inside(), requests.get(`${to.boot} ${id} ${attempt}`));
        } else if (body.type === 'ack') {
          this.#underWay(node, inside(), requests.get(`${to.boot} ${id} ${attempt}`));
        } else if (body.type === 'refused') {
          const asked = requests.get(`${to.boot} ${id} ${attempt}`);
          if (asked?.never.includes(body.reason) === true)
            this.#fail(`${node} refuses with ${body.reason} what it must do all the same`);
          const problem = asked && falseDenial(asked, body.reason, { inside: inside(), servers: servers() });
          if (problem) this.#fail(`${node} ${problem}`);
        }
      }
      return reply(to, message);
    };
  }

  #renewed(node: string, inside: Inside | null, renewal: Asked): void {
    const token = renewal.token as number;
    this.#leases.set(token, this.#events.now);
    if (inside === null) return;
    const { term } = inside.raft;
    if (renewal.term > term)
      this.#fail(
        `${node} renews token ${token} in term ${term}, and was asked when term ${renewal.term} had a leader`,
      );
    const end = endInLog(inside, token);
    if (end !== null) this.#fail(`${node} renews token ${token}, and entry ${end} of its log ends it`);
  }

  #underWay(node: string, inside: Inside | null, asked: Asked | undefined): void {
    if (inside === null || asked === undefined || asked.sequence === 0) return;
    const { session, sequence, slot } = asked;
    const { raft, machine, appliedIndex } = inside;
    // The state machine applies a request for a change of members before the leader carries out the change.
    if (['pending', 'answered'].includes(machine.requestState(session, sequence, 0, slot).type)) return;
    const isThere = raft.log.slice(appliedIndex + 1, raft.log.lastIndex + 1).some(({ type, data }) => {
      const decoded = type === 'command' ? decodeCommand(data) : null;
      if (decoded?.ok !== true || decoded.value.type !== 'request') return false;
      return decoded.value.session === session && decoded.value.sequence === sequence;
    });
    if (!isThere)
      this.#fail(`${node} calls request ${sequence} of session ${session} under way, and does not have it`);
  }

  #changed(node: string, inside: Inside | null, asked: Asked | undefined): void {
    if (inside === null || asked === undefined || asked.change === null) return;
    const { change, committed } = asked;
    if (this.#invariants.wasCommitted(change, committed)) return;
    // The server may have committed the change within this very event, which the invariants have not checked yet.
    const { log, commitIndex } = inside.raft;
    if ((findMember(log.configurationAt(commitIndex), change.node) !== null) === change.isMember) return;
    const what = `${change.isMember ? 'a' : 'no'} member now`;
    this.#fail(`${node} says that ${change.node} is ${what}, and that is not committed`);
  }
}

/** Looks into the log, since a client that entered a lock once more may have left it again by now. */
function noteEntered(reign: Reign, { raft: { log }, machine, appliedIndex }: Inside): void {
  const first = Math.max(reign.appliedIndex, log.snapshotIndex) + 1;
  reign.appliedIndex = appliedIndex;
  for (const { type, data } of log.slice(first, Math.max(first, appliedIndex + 1))) {
    const decoded = type === 'command' ? decodeCommand(data) : null;
    if (decoded?.ok !== true || decoded.value.type !== 'request') continue;
    const { operation, session } = decoded.value;
    if (operation.type !== 'acquire') continue;
    for (const grant of machine.grants(operation.lock))
      if (grant.session === session && grant.owner === operation.owner)
        reign.entered.set(grant.token, reign.lookedAt);
  }
}

function changeOf(body: RequestBody): Asked['change'] {
  if (body.type === 'operation' && body.operation.type === 'administer')
    return changeOf(body.operation.change);
  if (body.type !== 'member-add' && body.type !== 'member-remove') return null;
  return { node: body.node, isMember: body.type === 'member-add' };
}

function neverRefused(body: RequestBody): readonly Reason[] {
  if ('stale' in body && body.stale) return ['not-leader', 'no-leader'];
  if (body.type !== 'operation') return [];
  return FREEING.has(body.operation.type) ? ['disk-full'] : [];
}

/**
 * Returns the entry that will end a grant whatever else happens. It is in the log, but not applied yet. Returns null if
 * there is none. `entered` says how many releases that takes, if not the grant's depth.
 */
function endInLog({ raft, machine, appliedIndex }: Inside, token: number, entered?: number): number | null {
  const { log } = raft;
  const grant = machine.grant(token);
  let depth = entered ?? grant?.depth ?? 1;
  for (const { index, type, data } of log.slice(appliedIndex + 1, log.lastIndex + 1)) {
    const decoded = type === 'command' ? decodeCommand(data) : null;
    if (decoded?.ok === true) depth -= stepsBack(decoded.value, token, grant);
    if (depth <= 0) return index;
  }
  return null;
}

/** Returns how many times a command leaves a lock. Infinite if it ends the whole grant. */
function stepsBack(command: Command, token: number, grant: Grant | null): number {
  if (command.type === 'expire')
    return command.grants.some((one) => one.token === token) ? Number.POSITIVE_INFINITY : 0;
  if (command.type === 'end-session')
    return command.session === grant?.session ? Number.POSITIVE_INFINITY : 0;
  if (command.type !== 'request') return 0;
  const { operation, session } = command;
  if (operation.type === 'close-session') return session === grant?.session ? Number.POSITIVE_INFINITY : 0;
  if (operation.type === 'force-release')
    return operation.lock === grant?.lock ? Number.POSITIVE_INFINITY : 0;
  return operation.type === 'release' && operation.token === token && session === grant?.session ? 1 : 0;
}
