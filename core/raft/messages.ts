/**
 * The messages that servers send each other about the log. These are only the types; the bytes are in
 * wire/raft-codec.ts.
 *
 * Every message carries the sender's term, its node and its storage id. So a vote or an acknowledgement from a wiped
 * disk does not count.
 */

import type { LogEntry, ServerId } from './types.ts';

/** What a server reports about its disk with every heartbeat reply. */
export interface DiskReport {
  /** True if the disk has more free space than its reserve. The leader may then admit commands that grow the data. */
  readonly roomy: boolean;
  /** How long the current disk operation has been running, in milliseconds; 0 if none is. */
  readonly stalledMs: number;
  /** The worst recent fsync latency, in milliseconds. */
  readonly syncP99Ms: number;
}

export type RaftBody =
  /** The message's term is the one in which the sender would campaign (dissertation §9.6). */
  | { readonly type: 'pre-vote'; readonly lastIndex: number; readonly lastTerm: number }
  /** If granted, the message carries the requested term. Otherwise it carries the voter's own. */
  | { readonly type: 'pre-vote-reply'; readonly granted: boolean }
  /** `transfer` is the number of the leadership transfer that started this election; 0 if there was none. */
  | {
      readonly type: 'vote';
      readonly lastIndex: number;
      readonly lastTerm: number;
      readonly transfer: number;
    }
  | { readonly type: 'vote-reply'; readonly granted: boolean }
  | {
      readonly type: 'append';
      readonly previousIndex: number;
      readonly previousTerm: number;
      readonly commitIndex: number;
      readonly entries: readonly LogEntry[];
    }
  /** The follower's log is durable and agrees with the leader's up to `durableIndex`. */
  | { readonly type: 'append-reply'; readonly durableIndex: number }
  /**
   * The follower lacks entries [from, to]. It has the entries before them, and keeps those after them until these
   * arrive.
   */
  | { readonly type: 'append-gap'; readonly from: number; readonly to: number }
  /** The logs differ at `previousIndex`. They may agree at `hintIndex`, whose term is `hintTerm`. */
  | {
      readonly type: 'append-conflict';
      readonly previousIndex: number;
      readonly hintIndex: number;
      readonly hintTerm: number;
    }
  /**
   * `transfersOver`: transfers up to this number were aborted. A delayed or duplicated vote request or TimeoutNow that
   * refers to one of them deposes no leader.
   *
   * `electionTimeoutMs`: the leader's election timeout. Followers adopt it, since they measure no round trips.
   */
  | {
      readonly type: 'heartbeat';
      readonly round: number;
      readonly commitIndex: number;
      readonly electionTimeoutMs: number;
      readonly transfersOver: number;
    }
  /** `receivedIndex`: the logs are known to agree up to here, whether or not the entries are durable. */
  | {
      readonly type: 'heartbeat-reply';
      readonly round: number;
      readonly receivedIndex: number;
      readonly disk: DiskReport;
      /** The highest cluster version that the follower's release supports. */
      readonly versionMax: number;
    }
  /** TimeoutNow: the receiver must campaign immediately (dissertation §3.10). */
  | { readonly type: 'transfer'; readonly number: number }
  /** The reply to a message from an older term. It carries only the sender's term. */
  | { readonly type: 'newer-term' };

export interface RaftMessage {
  readonly from: ServerId;
  /** The name of the receiving node. */
  readonly to: string;
  readonly term: number;
  readonly body: RaftBody;
}

/** About how many bytes these entries take in an append. */
export function messageBytes(entries: readonly LogEntry[]): number {
  return entries.reduce((sum, entry) => sum + entry.data.length + 16, 0);
}
