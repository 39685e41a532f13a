/**
 * The types of non-Raft messages between servers: discovery during bootstrap, join requests, session activity,
 * the order of succession, snapshot transfer and the repair of records. peer-codec.ts defines their encoding.
 */

import type { RecordRun } from '../base/record-page.ts';
import type { ServerId } from '../raft/types.ts';

/** How long ago a session last renewed or acquired a lock, and last sent any request. */
export interface SessionAges {
  readonly session: number;
  readonly renewedAgoMs: number;
  readonly contactAgoMs: number;
}

export interface LinkTime {
  readonly node: string;
  readonly roundTripMs: number;
}

export type PeerMessage = { readonly from: ServerId } & PeerBody;

type PeerBody =
  /**
   * Requests the changes after number `after` of the session activity that the leader of `ofTerm` recorded. A follower
   * sends it to subscribe and to acknowledge, and a new leader to inherit.
   */
  | {
      readonly type: 'activity-fetch';
      readonly term: number;
      readonly ofTerm: number;
      readonly after: number;
    }
  /**
   * The changes in (after, upTo], which complete the activity up to heartbeat `round` and the Raft entry at `index`.
   * `round` is 0 if the sender has no replica. `heardRound` is the last round of `ofTerm` that the sender has seen.
   */
  | {
      readonly type: 'activity';
      readonly term: number;
      readonly ofTerm: number;
      readonly after: number;
      readonly upTo: number;
      readonly round: number;
      readonly heardRound: number;
      readonly index: number;
      readonly sessions: readonly SessionAges[];
    }
  /** A follower's round-trip times to the responsive voters. */
  | { readonly type: 'links'; readonly term: number; readonly links: readonly LinkTime[] }
  /** The leader's reply: the order in which the voters campaign if it dies. */
  | { readonly type: 'successors'; readonly term: number; readonly nodes: readonly string[] }
  /** Measures the round-trip time. The response echoes `number`. */
  | { readonly type: 'probe'; readonly number: number }
  | { readonly type: 'probed'; readonly number: number }
  /**
   * Requests the identity of the server at an address. `peers` is the sender's initial peer list, as sorted
   * `id=address` strings.
   */
  | { readonly type: 'who'; readonly peers: readonly string[] }
  /** The response to `who`. `clusterId` is '' while the server is empty and belongs to no cluster. */
  | {
      readonly type: 'am';
      readonly clusterName: string;
      readonly clusterId: string;
      readonly peers: readonly string[];
    }
  /** A join request. The server retries it until the configuration contains its name and storage id. */
  | { readonly type: 'join'; readonly address: string }
  /**
   * The leader's response to a join if the committed configuration has no member of that name. `seenAt` is the
   * request's source address.
   */
  | { readonly type: 'no-member'; readonly seenAt: string }
  /** A leader offers a snapshot to a follower that needs compacted entries. The follower fetches it in chunks. */
  | {
      readonly type: 'snapshot-offer';
      readonly term: number;
      readonly index: number;
      readonly sizeBytes: number;
    }
  | { readonly type: 'snapshot-fetch'; readonly index: number; readonly offset: number }
  | {
      readonly type: 'snapshot-part';
      readonly index: number;
      readonly offset: number;
      readonly bytes: Uint8Array;
    }
  /**
   * A follower requests a log's records from offset `start`. `chain` is its checksum chain before that record. The
   * leader sends records only if its own chain matches, or if `any` is set.
   */
  | {
      readonly type: 'records-fetch';
      readonly index: number;
      readonly log: number;
      readonly start: number;
      readonly chain: number;
      readonly any: boolean;
    }
  /**
   * If `agrees` is false, the checksum chains differ: the leader sends no records, and the follower restarts from the
   * log's first record.
   */
  | {
      readonly type: 'records-part';
      readonly index: number;
      readonly log: number;
      readonly start: number;
      readonly agrees: boolean;
      /** `chain` is the chain value before `start`. `bytes` is the size of all records before `start`. */
      readonly chain: number;
      readonly bytes: number;
      readonly records: readonly Uint8Array[];
      /** The times of the last records. Absent if no record has one, as below cluster version 6. */
      readonly times?: readonly number[];
    }
  /**
   * A follower reports that it has installed the snapshot or abandoned the fetch. In the latter case, the leader offers
   * another snapshot.
   */
  | { readonly type: 'snapshot-result'; readonly index: number; readonly installed: boolean }
  /**
   * A follower that is low on disk space reports its free bytes after writing and applying the Raft log up to `index`.
   * `takeoverBytes` includes the part of the reserve that is lent to takeovers. It is sent only if Raft reports a full
   * disk.
   */
  | {
      readonly type: 'room';
      readonly index: number;
      readonly bytes: number;
      readonly takeoverBytes?: number | undefined;
    }
  /**
   * A follower notifies the leader that the entry at `index`, of term `entryTerm`, is committed. The follower has
   * fetched part of a former leader's snapshot, and snapshots cover only committed entries.
   */
  | { readonly type: 'committed'; readonly index: number; readonly entryTerm: number }
  /**
   * Requests a copy of the first of a log's records [start, end), which are damaged on the sender's disk. Those from
   * `timedFrom` on have a time. `index` is the sender's applied index. A server that cannot decode this drops it.
   */
  | {
      readonly type: 'copy-fetch';
      readonly number: number;
      readonly index: number;
      readonly log: number;
      readonly start: number;
      readonly end: number;
      readonly timedFrom: number;
    }
  | { readonly type: 'copy'; readonly log: number; readonly run: RecordRun }
  /** The sender has no intact copy of the records below `lacksUntil` that the request `number` is for. */
  | { readonly type: 'no-copy'; readonly number: number; readonly lacksUntil: number };
