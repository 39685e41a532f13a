/** Raft's input and output: its settings, `Ready`, and which messages must wait for a write. */

import type { Entropy } from '../base/ports.ts';
import type { RaftLogStart } from './log.ts';
import type { RaftBody, RaftMessage } from './messages.ts';
import type { Confirmation } from './read-index.ts';
import type { HardState, LogEntry, ServerId } from './types.ts';

export type Role = 'follower' | 'pre-candidate' | 'candidate' | 'leader' | 'learner';

/** All values are in milliseconds. docs/internals/protocol.md has the formula for them. */
export interface Timing {
  /**
   * The election timeout, called T in comments. A leader without contact to a majority for this long steps down
   * (`#quorumSilence` in leadership.ts has an exception). An election starts after a time in [T, 2T).
   */
  readonly electionTimeoutMs: number;
  readonly heartbeatMs: number;
  /**
   * A candidate waits this much longer than the election timeout before it campaigns again. This is twice the voters'
   * worst recent fsync latency, because each voter syncs its vote to the disk.
   */
  readonly voteWriteMs: number;
  /** The time between the campaigns of two successors. */
  readonly staggerMs: number;
  /** Repeated stalls raise a leader's election timeout up to this time. Beyond it, a failover is quicker. */
  readonly stallMsMax: number;
  /** Set while the cluster is idle: the least timeout that a leader announces, and the least interval of its heartbeats. */
  readonly idle?: { readonly timeoutMs: number; readonly heartbeatMs: number } | undefined;
}

export interface RaftStart extends RaftLogStart {
  readonly self: ServerId;
  /** The highest cluster version that this release supports. */
  readonly versionMax: number;
  readonly hardState: HardState;
  readonly entropy: Pick<Entropy, 'fraction'>;
  readonly timing: Timing;
  readonly now: number;
}

export interface Outgoing {
  readonly message: RaftMessage;
  /** If true, send the message only after the write of this Ready and all earlier writes are durable. */
  readonly followsWrite: boolean;
}

/** The server's next work: what to persist in one write, send, apply and confirm. */
export interface Ready {
  readonly hardState: HardState | null;
  readonly entries: readonly LogEntry[];
  readonly messages: readonly Outgoing[];
  readonly committed: readonly LogEntry[];
  readonly confirmed: readonly Confirmation[];
  /** Reads and renewals that this server will never confirm, because it no longer leads. */
  readonly abandoned: readonly Confirmation[];
  /** Members that need a snapshot. Each is listed only once until `snapshotFinished` is called for it. */
  readonly snapshots: readonly string[];
}

/** Whether there is nothing to persist, send, apply or confirm. */
export function isEmpty({ hardState, entries, messages, committed, confirmed, abandoned }: Ready): boolean {
  return (
    hardState === null &&
    [entries, messages, committed, confirmed, abandoned].every(({ length }) => length === 0)
  );
}

/** A durable write: the hard state of `term`, and the log up to `index`, whose entry had `entryTerm`. */
export interface Persisted {
  readonly term: number;
  readonly index: number;
  readonly entryTerm: number;
}

export type ProposeRefusal =
  'not-leader' | 'transferring' | 'not-serving' | 'change-under-way' | 'not-one-change';

export type TransferRefusal = 'not-leader' | 'not-a-voter' | 'transferring';

/**
 * True for the message types that promise durable state, and so must wait until the pending write is durable. The other
 * types wait only until the sender's term is durable.
 */
export const FOLLOWS_WRITE: Readonly<Record<RaftBody['type'], boolean>> = {
  'pre-vote': false,
  'pre-vote-reply': false,
  vote: true,
  'vote-reply': true,
  append: false,
  'append-reply': true,
  'append-gap': false,
  'append-conflict': false,
  heartbeat: false,
  'heartbeat-reply': false,
  transfer: false,
  'newer-term': false,
};
