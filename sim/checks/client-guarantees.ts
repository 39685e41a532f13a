/**
 * Checks the guarantees that leaders give to clients, at the point where a server gives one or a client relies on it.
 *
 * - Reads: a confirmed read reflects everything committed on any server at the time of the request (ReadIndex, Raft
 *   dissertation §6.4).
 * - Renewals: a leader does not renew a lease if a later term had a leader at the time of the request, or if its log
 *   contains the end of the lease.
 * - Deadlines: a holder measures its deadline from a time no later than the start of the lease.
 * - Membership: a confirmed membership change is committed.
 * - Acknowledgements: a request that a server reports as in progress is in its log or state machine.
 * - Rejections: a follower still serves stale reads, and a full disk never blocks an operation that frees resources.
 * - Fairness: locks are granted in FIFO order. If a client is waiting, the leader revokes an expired lease.
 * - Ephemeral keys: the leader revokes an expired lease that has keys, even if no client is waiting.
 * - Time: the cluster time recorded in entries never runs ahead of real time.
 * - Expiry: if a server reports a session or grant as ended, no server with a higher applied index still has it.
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
import type { RequestBody, ResponseBody } from '../../core/wire/client-messages.ts';
import { decodeCommand } from '../../core/wire/command-codec.ts';
import { GUARDED_LOGS } from '../clients/simulated-client.ts';
import type { DriftingClock } from '../world/clock.ts';
import type { Events } from '../world/events.ts';
import { checkRejection } from './denials.ts';
import type { Invariants } from './invariants.ts';

/** The tolerance for floating-point rounding. */
const ROUNDING_MS = 0.001;

/** If a client is waiting, an expired lease must be revoked within this time. */
const REVOCATION_DELAY_MS_MAX = 1_000;
/** The interval between checks of a leader's locks. A gap above SAMPLE_GAP_MS_MAX means that the server was paused. */
const SAMPLE_INTERVAL_MS = 50;
const SAMPLE_GAP_MS_MAX = 250;

/** A request below this size always fits in one datagram. */
const UNFRAGMENTED_BYTES_MAX = 500;

/** Operations that free space or unblock other clients. */
const FREEING_OPERATIONS: ReadonlySet<string> = new Set<Operation['type']>([
  ...(['release', 'force-release', 'cancel', 'cancel-acquire', 'close-session'] as const),
  ...(['delete-log', 'trim-log', 'kv-delete'] as const),
]);

interface ObservedRequest {
  readonly session: number;
  /** 0 if the request has no sequence number. */
  readonly sequence: number;
  readonly slot: number | undefined;
  /** The fencing token to renew, or null if the request is not a renewal. */
  readonly token: number | null;
  /** The changes to the session's renewal group, or null for any other request. */
  readonly group: Extract<RequestBody, { type: 'renew-group' }> | null;
  /** The latest term that had a leader when the request arrived. */
  readonly term: number;
  /** The reasons for which the server must not refuse the request. */
  readonly forbiddenReasons: readonly Reason[];
  /** The requested membership change, or null for any other request. */
  readonly change: { readonly node: string; readonly isMember: boolean } | null;
  /**
   * The commit index when the request arrived. For a membership change with a sequence number, this refers to the first
   * transmission, because the leader replies to a retry with the cached result.
   */
  readonly committed: number;
}

interface FirstWaiter {
  readonly session: number;
  readonly sequence: number;
  readonly token: number;
}

interface LockQueues {
  readonly index: number;
  readonly first: ReadonlyMap<string, FirstWaiter>;
}

interface LeaderTerm {
  readonly term: number;
  /** When the server started serving as leader, or resumed after a pause. */
  readonly since: number;
  sampledAt: number;
  /**
   * The last entry reflected in `entered`, which maps each token to the time of its last re-entry. A re-entry restarts
   * the lease.
   */
  appliedIndex: number;
  readonly entered: Map<number, number>;
  /** By lock: the time since which a responsive client has been waiting for it. */
  readonly awaitedSinceByLock: Map<string, number>;
  /**
   * By token: the time since which the grant has had ephemeral keys. A client may attach one after its lease has
   * expired.
   */
  ephemeralKeysSince: Map<number, number>;
  /** By token: when the log last contained an unapplied release or expiry. */
  readonly releasePendingAt: Map<number, number>;
}

type ServerState = Server['inside'];

export class ClientGuarantees {
  readonly #events: Events;
  readonly #invariants: Invariants;
  readonly #fail: (problem: string) => void;
  /** By token: the earliest possible time of the lease's start or last renewal. */
  readonly #leaseStartTimes = new Map<number, number>();
  /** The tokens in each renewal group, by term and group id. */
  readonly #renewalGroups = new Map<string, Set<number>>();
  #issuedTokenCount = 0;
  /** By server, as of the last check: its applied index, and each lock's first waiter and latest token. */
  readonly #queues = new Map<string, LockQueues>();
  /** By server, while it serves as leader. */
  readonly #leaderTerms = new Map<string, LeaderTerm>();
  /** When each acquire request last reached a server, keyed by server, session and sequence number. */
  readonly #acquireArrivalTimes = new Map<string, number>();

  constructor(events: Events, invariants: Invariants, fail: (problem: string) => void) {
    this.#events = events;
    this.#invariants = invariants;
    this.#fail = fail;
  }

  /** Records the number of fencing tokens that a server has issued so far. */
  recordIssuedTokens(tokens: number): void {
    while (this.#issuedTokenCount < tokens) {
      this.#issuedTokenCount += 1;
      this.#leaseStartTimes.set(this.#issuedTokenCount, this.#events.now);
    }
  }

  /** Checks FIFO order: no client is granted a lock ahead of the first waiter. */
  checkFairness(node: string, machine: Machine): void {
    const before = this.#queues.get(node);
    const { index, timeMs } = machine;
    if (before?.index === index) return;
    if (timeMs > this.#events.now * (1 + CLOCK_DRIFT_MAX) + 1)
      this.#fail(`${node} has a cluster time of ${timeMs} ms, but only ${this.#events.now} ms have elapsed`);
    const first = new Map<string, FirstWaiter>();
    for (const lock of Object.keys(GUARDED_LOGS)) {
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
        this.#fail(
          `session ${session} is the first waiter for lock ${lock} on ${node}, although it could share the lock`,
        );
      first.set(lock, { session, sequence, token });
      const previousWaiter = before?.first.get(lock);
      const isSameWaiter = previousWaiter?.session === session && previousWaiter.sequence === sequence;
      // A restarted server replays the same entries.
      if (isSameWaiter && token > previousWaiter.token && index > (before?.index ?? 0))
        this.#fail(`token ${token} of lock ${lock} is granted ahead of the first waiter, session ${session}`);
    }
    this.#queues.set(node, { index, first });
  }

  /** Checks that a serving leader revokes expired leases that have a responsive waiter or ephemeral keys. */
  checkExpiry(node: string, inside: ServerState): void {
    const { raft, machine, appliedIndex } = inside;
    const { now } = this.#events;
    const previous = this.#leaderTerms.get(node);
    if (!raft.serving) {
      if (previous !== undefined) this.#leaderTerms.delete(node);
      return;
    }
    const isContinuous = previous?.term === raft.term && now - previous.sampledAt <= SAMPLE_GAP_MS_MAX;
    if (isContinuous && now - previous.sampledAt < SAMPLE_INTERVAL_MS) return;
    const leaderTerm: LeaderTerm = isContinuous
      ? previous
      : {
          term: raft.term,
          since: now,
          sampledAt: now,
          appliedIndex,
          entered: new Map(),
          awaitedSinceByLock: new Map(),
          ephemeralKeysSince: new Map(),
          releasePendingAt: new Map(),
        };
    leaderTerm.sampledAt = now;
    recordReentries(leaderTerm, inside);
    this.#leaderTerms.set(node, leaderTerm);
    leaderTerm.ephemeralKeysSince = new Map(
      Array.from(machine.kv.ephemeralKeyTokens(), (token) => [
        token,
        leaderTerm.ephemeralKeysSince.get(token) ?? now,
      ]),
    );
    for (const [token, boundSince] of leaderTerm.ephemeralKeysSince) {
      if (this.#isOverdue(leaderTerm, inside, token, boundSince))
        this.#fail(`${node} has not deleted the keys of token ${token}, whose lease has expired`);
    }
    for (const lock of Object.keys(GUARDED_LOGS)) {
      const isAwaited = [...machine.waiters(lock)].some(
        ({ session, sequence, resendMs }) =>
          now - (this.#acquireArrivalTimes.get(`${node} ${session} ${sequence}`) ?? 0) < 2 * resendMs,
      );
      if (!isAwaited) {
        leaderTerm.awaitedSinceByLock.delete(lock);
        continue;
      }
      const awaitedSince = leaderTerm.awaitedSinceByLock.get(lock) ?? now;
      leaderTerm.awaitedSinceByLock.set(lock, awaitedSince);
      for (const { token } of machine.grants(lock)) {
        if (this.#isOverdue(leaderTerm, inside, token, awaitedSince))
          this.#fail(
            `${node} has not revoked token ${token} of lock ${lock}, although its lease has expired and a client is waiting`,
          );
      }
    }
  }

  /** Whether the leader should have revoked a grant by now, given a reason to do so since `wantedSince`. */
  #isOverdue(leaderTerm: LeaderTerm, inside: ServerState, token: number, wantedSince: number): boolean {
    const { now } = this.#events;
    const grant = inside.machine.grant(token);
    const startedAt = Math.max(
      leaderTerm.since,
      this.#leaseStartTimes.get(token) ?? 0,
      leaderTerm.entered.get(token) ?? 0,
    );
    const expiresAt = startedAt + (grant?.ttlMs ?? 0) * (1 + 2 * CLOCK_DRIFT_MAX);
    if (now < expiresAt) return false;
    // The leader first applies a release that is in its log, even if the holder acquired the lock twice.
    if (findEndingEntry(inside, token, 1) !== null) leaderTerm.releasePendingAt.set(token, now);
    return (
      now - Math.max(expiresAt, wantedSince, leaderTerm.releasePendingAt.get(token) ?? 0) >=
      REVOCATION_DELAY_MS_MAX
    );
  }

  /** Checks a client's assumption that it holds a lock until `deadline`, on its own clock. */
  checkDeadline(
    { token, ttlMs, deadline }: { readonly token: number; readonly ttlMs: number; readonly deadline: number },
    clock: DriftingClock,
  ): void {
    const countedFrom = clock.toWorld(deadline - ttlMs * (1 - CLOCK_DRIFT_MAX));
    const startedAt = this.#leaseStartTimes.get(token) ?? 0;
    if (countedFrom <= startedAt + ROUNDING_MS) return;
    this.#fail(
      `the holder of token ${token} counts its deadline from ${countedFrom.toFixed(3)}, after its lease began at ${startedAt.toFixed(3)}`,
    );
  }

  watchReads(node: string, raft: Raft): void {
    const confirm = raft.confirm.bind(raft);
    const ready = raft.ready.bind(raft);
    const observed = new Map<number, number>();
    raft.confirm = (id) => {
      observed.set(id, this.#invariants.committed);
      return confirm(id);
    };
    raft.ready = (now) => {
      const result = ready(now);
      for (const { id, index } of result.confirmed) {
        const requiredIndex = observed.get(id) ?? 0;
        observed.delete(id);
        if (index < requiredIndex)
          this.#fail(
            `${node} confirms a read at entry ${index}, but ${requiredIndex} was committed when the read was requested`,
          );
      }
      return result;
    };
  }

  /** `inside`: the state of this server. `servers`: the states of all running servers. */
  watchResponses(
    node: string,
    endpoint: Endpoint,
    {
      inside,
      servers,
    }: { readonly inside: () => ServerState | null; readonly servers: () => readonly ServerState[] },
  ): void {
    const onMessage = endpoint.onMessage.bind(endpoint);
    const reply = endpoint.reply.bind(endpoint);
    const requests = new Map<string, ObservedRequest>();
    const firstTransmissions = new Map<string, ObservedRequest>();
    endpoint.onMessage = (handler) =>
      onMessage((from, message) => {
        const request = message[0] === MESSAGE_FAMILIES.clientRequest ? decodeRequest(message) : null;
        if (request?.ok === true) {
          const { request: id, attempt, session, sequence, body } = request.value;
          const token = body.type === 'renew' ? body.token : null;
          const requestKey = `${session} ${sequence}`;
          const observed = {
            session,
            sequence,
            slot: body.type === 'operation' ? body.slot : undefined,
            token,
            group: body.type === 'renew-group' ? body : null,
            term: this.#invariants.latestTerm,
            forbiddenReasons: forbiddenReasonsFor(body),
            change: membershipChange(body),
            committed: firstTransmissions.get(requestKey)?.committed ?? this.#invariants.committed,
          };
          if (observed.change !== null && sequence > 0) firstTransmissions.set(requestKey, observed);
          const transmission = `${from.boot} ${id} ${attempt}`;
          // A large request may legitimately be delivered twice, because it can be reassembled from fragments of two
          // messages.
          if (requests.has(transmission) && message.length < UNFRAGMENTED_BYTES_MAX)
            this.#fail(`${node} accepts a replay of attempt ${attempt} of a request`);
          requests.set(transmission, observed);
          if (body.type === 'operation' && body.operation.type === 'acquire')
            this.#acquireArrivalTimes.set(`${node} ${session} ${sequence}`, this.#events.now);
        }
        handler(from, message);
      });
    endpoint.reply = (to, message) => {
      const response = message[0] === MESSAGE_FAMILIES.clientResponse ? decodeResponse(message) : null;
      if (response?.ok === true) {
        const { request: id, attempt, body } = response.value;
        if (body.type === 'renewed') {
          const renewal = requests.get(`${to.boot} ${id} ${body.confirmedAttempt}`);
          if (renewal !== undefined) this.#checkRenewal(node, inside(), renewal);
        } else if (body.type === 'group-renewed') {
          const renewal = requests.get(`${to.boot} ${id} ${body.confirmedAttempt}`);
          if (renewal !== undefined) this.#checkGroupRenewal(node, inside(), renewal, body);
        } else if (body.type === 'leased') {
          const renewal = requests.get(`${to.boot} ${id} ${body.confirmedAttempt}`);
          if (renewal !== undefined && body.token > 0)
            this.#checkRenewal(node, inside(), { ...renewal, token: body.token });
        } else if (body.type === 'changed' || (body.type === 'answer' && body.answer.code === 0)) {
          this.#checkMembershipChange(node, inside(), requests.get(`${to.boot} ${id} ${attempt}`));
        } else if (body.type === 'ack') {
          this.#checkInProgress(node, inside(), requests.get(`${to.boot} ${id} ${attempt}`));
        } else if (body.type === 'refused') {
          const observed = requests.get(`${to.boot} ${id} ${attempt}`);
          if (observed?.forbiddenReasons.includes(body.reason) === true)
            this.#fail(
              `${node} rejects a request with ${body.reason}, which is not a valid reason for that request`,
            );
          const problem =
            observed && checkRejection(observed, body.reason, { inside: inside(), servers: servers() });
          if (problem) this.#fail(`${node} ${problem}`);
        }
      }
      return reply(to, message);
    };
  }

  #checkRenewal(node: string, inside: ServerState | null, renewal: ObservedRequest): void {
    const token = renewal.token as number;
    this.#leaseStartTimes.set(token, this.#events.now);
    if (inside === null) return;
    const { term } = inside.raft;
    if (renewal.term > term)
      this.#fail(
        `${node} renews token ${token} in term ${term}, but term ${renewal.term} had a leader when the request arrived`,
      );
    const end = findEndingEntry(inside, token);
    if (end !== null) this.#fail(`${node} renews token ${token}, but entry ${end} of its log ends it`);
  }

  /** A member that has ended or is ending does not count as renewed, so `checkDeadline` fails if its holder thinks so. */
  #checkGroupRenewal(
    node: string,
    inside: ServerState | null,
    renewal: ObservedRequest,
    { term, group, rejected }: Extract<ResponseBody, { type: 'group-renewed' }>,
  ): void {
    const members = this.#renewalGroups.get(`${term} ${group}`) ?? new Set<number>();
    this.#renewalGroups.set(`${term} ${group}`, members);
    for (const token of renewal.group?.remove ?? []) members.delete(token);
    for (const token of renewal.group?.add ?? []) if (!rejected.includes(token)) members.add(token);
    for (const token of members) {
      const hasEnded =
        inside !== null && (inside.machine.grant(token) === null || findEndingEntry(inside, token) !== null);
      if (!hasEnded) this.#checkRenewal(node, inside, { ...renewal, token });
    }
  }

  #checkInProgress(node: string, inside: ServerState | null, observed: ObservedRequest | undefined): void {
    if (inside === null || observed === undefined || observed.sequence === 0) return;
    const { session, sequence, slot } = observed;
    const { raft, machine, appliedIndex } = inside;
    // The state machine applies a membership request before the leader carries out the change.
    if (['pending', 'answered'].includes(machine.requestState(session, sequence, 0, slot).type)) return;
    const isInLog = raft.log.slice(appliedIndex + 1, raft.log.lastIndex + 1).some(({ type, data }) => {
      const decoded = type === 'command' ? decodeCommand(data) : null;
      if (decoded?.ok !== true || decoded.value.type !== 'request') return false;
      return decoded.value.session === session && decoded.value.sequence === sequence;
    });
    if (!isInLog)
      this.#fail(
        `${node} reports request ${sequence} of session ${session} as in progress, but does not have it`,
      );
  }

  #checkMembershipChange(
    node: string,
    inside: ServerState | null,
    observed: ObservedRequest | undefined,
  ): void {
    if (inside === null || observed === undefined || observed.change === null) return;
    const { change, committed } = observed;
    if (this.#invariants.wasCommitted(change, committed)) return;
    // The server may have committed the change during this event, before the invariant checker has seen it.
    const { log, commitIndex } = inside.raft;
    if ((findMember(log.configurationAt(commitIndex), change.node) !== null) === change.isMember) return;
    const membershipText = `${change.isMember ? 'a' : 'no'} member now`;
    this.#fail(`${node} reports that ${change.node} is ${membershipText}, but that change is not committed`);
  }
}

/** Scans the log for re-entries, because the matching release may already have been applied. */
function recordReentries(
  leaderTerm: LeaderTerm,
  { raft: { log }, machine, appliedIndex }: ServerState,
): void {
  const first = Math.max(leaderTerm.appliedIndex, log.snapshotIndex) + 1;
  leaderTerm.appliedIndex = appliedIndex;
  for (const { type, data } of log.slice(first, Math.max(first, appliedIndex + 1))) {
    const decoded = type === 'command' ? decodeCommand(data) : null;
    if (decoded?.ok !== true || decoded.value.type !== 'request') continue;
    const { operation, session } = decoded.value;
    if (operation.type !== 'acquire') continue;
    for (const grant of machine.grants(operation.lock))
      if (grant.session === session && grant.owner === operation.owner)
        leaderTerm.entered.set(grant.token, leaderTerm.sampledAt);
  }
}

function membershipChange(body: RequestBody): ObservedRequest['change'] {
  if (body.type === 'operation' && body.operation.type === 'administer')
    return membershipChange(body.operation.change);
  if (body.type !== 'member-add' && body.type !== 'member-remove') return null;
  return { node: body.node, isMember: body.type === 'member-add' };
}

function forbiddenReasonsFor(body: RequestBody): readonly Reason[] {
  if ('stale' in body && body.stale) return ['not-leader', 'no-leader'];
  if (body.type !== 'operation') return [];
  return FREEING_OPERATIONS.has(body.operation.type) ? ['disk-full'] : [];
}

/**
 * Returns the index of the unapplied entry that is certain to end a grant, or null. `entered` overrides the number of
 * releases required, which defaults to the grant's depth.
 */
function findEndingEntry(
  { raft, machine, appliedIndex }: ServerState,
  token: number,
  entered?: number,
): number | null {
  const { log } = raft;
  const grant = machine.grant(token);
  let depth = entered ?? grant?.depth ?? 1;
  for (const { index, type, data } of log.slice(appliedIndex + 1, log.lastIndex + 1)) {
    const decoded = type === 'command' ? decodeCommand(data) : null;
    if (decoded?.ok === true) depth -= releasedLevels(decoded.value, token, grant);
    if (depth <= 0) return index;
  }
  return null;
}

/** Returns how many levels of a re-entrant grant a command releases: infinite if it ends the grant. */
function releasedLevels(command: Command, token: number, grant: Grant | null): number {
  if (command.type === 'expire')
    return command.grants.some((expired) => expired.token === token) ? Number.POSITIVE_INFINITY : 0;
  if (command.type === 'end-session')
    return command.session === grant?.session ? Number.POSITIVE_INFINITY : 0;
  if (command.type !== 'request') return 0;
  const { operation, session } = command;
  if (operation.type === 'close-session') return session === grant?.session ? Number.POSITIVE_INFINITY : 0;
  if (operation.type === 'force-release')
    return operation.lock === grant?.lock && token <= (operation.upToToken ?? token)
      ? Number.POSITIVE_INFINITY
      : 0;
  return operation.type === 'release' && operation.token === token && session === grant?.session ? 1 : 0;
}
