/**
 * The formulas for the duration of a failover (docs/internals/protocol.md, "Failover time"). The election timer waits
 * by them, `bramble status` advises a TTL from them, and the simulator asserts them.
 */

import {
  ELECTION_TIMEOUT_CEILING_MS,
  ELECTION_TIMEOUT_FLOOR_MS,
  FAILOVER_BOUND_MS,
  FIRST_SUCCESSOR_MS,
  STAGGER_MS_MIN,
  TTL_MIN_MS,
} from './timeouts.ts';

/** A client probes a responsive server at least this often during a failover, even if two others are dead. */
const SEARCH_MS = 100;
/** Below this packet loss, the measurement may be a single lost probe. From the second on, whole elections fail. */
export const LOSS_NOTICEABLE = 0.02;
const LOSS_SEVERE = 0.2;
/** A failover and a renewal take about eight exchanges. An unlucky one loses three times its share of them. */
const EXCHANGES_AT_RISK = 25;

/** The time between the campaigns of two successors. The later one learns of the earlier one's term within it. */
export function staggerMs(roundTripMs: number, syncMs: number): number {
  return STAGGER_MS_MIN + roundTripMs + syncMs;
}

/** The election timeout of a busy cluster with this round-trip time. */
export function linkTimeoutMs(roundTripMs: number): number {
  const clampedMs = Math.min(
    Math.max(10 * roundTripMs, ELECTION_TIMEOUT_FLOOR_MS),
    ELECTION_TIMEOUT_CEILING_MS,
  );
  return Math.max(clampedMs, 2 * roundTripMs);
}

/** The worst values of any server. */
export interface FailoverConditions {
  readonly electionTimeoutMs: number;
  readonly roundTripMs: number;
  readonly syncMs: number;
  /** The fraction of round trips that lose a datagram. */
  readonly loss: number;
  /** True if clients write, so that a vote may wait for a sync in progress and for one that is queued. */
  readonly isBusy: boolean;
}

/** The time from a leader's death until its successor serves. */
export function failoverMs(conditions: FailoverConditions): number {
  const { electionTimeoutMs, roundTripMs, syncMs, loss, isBusy } = conditions;
  // The first two successors may lack entries that the third has.
  const turnMs = FIRST_SUCCESSOR_MS + 2 * staggerMs(roundTripMs, syncMs);
  const spreadMs =
    electionTimeoutMs > ELECTION_TIMEOUT_CEILING_MS ? electionTimeoutMs : linkTimeoutMs(roundTripMs);
  const waitMs = electionTimeoutMs + Math.min(turnMs, spreadMs);
  // The last heartbeat is still in flight. A pre-vote, a vote and the first entry follow, and both sides sync the vote.
  const roundMs = waitMs + 3.5 * roundTripMs + (isBusy ? 5 : 3) * syncMs;
  const retransmissions = loss < LOSS_NOTICEABLE ? 0 : loss * EXCHANGES_AT_RISK;
  return (loss < LOSS_SEVERE ? 1 : 2) * roundMs + retransmissions * (STAGGER_MS_MIN + 3 * roundTripMs);
}

/** The time from a new leader's first service until a client has its renewal: finding the leader, then two round trips. */
export function renewalMs(roundTripMs: number): number {
  return SEARCH_MS + 3 * roundTripMs;
}

/** The shortest TTL with which a lock survives one failover. `holderMs` is its holder's round-trip time. */
export function safeTtlMs(conditions: FailoverConditions, holderMs = 0): number {
  const roundTripMs = Math.max(conditions.roundTripMs, holderMs);
  // The leader may die just before it would have confirmed a renewal, a round trip after that was due.
  const outageMs = roundTripMs + failoverMs(conditions) + renewalMs(roundTripMs);
  return (outageMs * TTL_MIN_MS) / FAILOVER_BOUND_MS;
}
