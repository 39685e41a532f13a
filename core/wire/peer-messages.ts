/**
 * The messages between servers that are not Raft's own. Servers find each other while a cluster forms, ask to join, and
 * fetch snapshots. This file has only types; peer-codec.ts has the bytes.
 */

import type { ServerId } from '../raft/types.ts';

export type PeerMessage =
  /** Measures the round trip. The answer repeats `number`. */
  | { readonly type: 'probe'; readonly from: ServerId; readonly number: number }
  | { readonly type: 'probed'; readonly from: ServerId; readonly number: number }
  /** Asks which server is at an address. `peers` is the list that the sender started with, as `id=address`, sorted. */
  | { readonly type: 'who'; readonly from: ServerId; readonly peers: readonly string[] }
  /** `clusterId` is '' while the server's directory is empty and belongs to no cluster. */
  | {
      readonly type: 'am';
      readonly from: ServerId;
      readonly clusterName: string;
      readonly clusterId: string;
      readonly peers: readonly string[];
    }
  /** A server asks to join. It repeats this while the configuration does not name it together with its disk. */
  | { readonly type: 'join'; readonly from: ServerId; readonly address: string }
  /**
   * The leader's answer to a join, if the committed configuration has no member of that name. `seenAt` is the address
   * that the request came from.
   */
  | { readonly type: 'no-member'; readonly from: ServerId; readonly seenAt: string }
  /**
   * A leader offers a snapshot to a follower that needs entries which are already compacted. The follower fetches it
   * part by part.
   */
  | {
      readonly type: 'snapshot-offer';
      readonly from: ServerId;
      readonly term: number;
      readonly index: number;
      readonly sizeBytes: number;
    }
  | {
      readonly type: 'snapshot-fetch';
      readonly from: ServerId;
      readonly index: number;
      readonly offset: number;
    }
  | {
      readonly type: 'snapshot-part';
      readonly from: ServerId;
      readonly index: number;
      readonly offset: number;
      readonly bytes: Uint8Array;
    }
  /**
   * A follower asks for the records of a log from ordinal `start` on. `chain` is its own chain value before that
   * record. The leader sends records only if its chain value there is the same. With `any` it sends them in any case.
   */
  | {
      readonly type: 'records-fetch';
      readonly from: ServerId;
      readonly index: number;
      readonly log: number;
      readonly start: number;
      readonly chain: number;
      readonly any: boolean;
    }
  /**
   * With `agrees` false the chain values differ. The leader sends no records, and the follower begins with the log's
   * first one.
   */
  | {
      readonly type: 'records-part';
      readonly from: ServerId;
      readonly index: number;
      readonly log: number;
      readonly start: number;
      readonly agrees: boolean;
      /** `chain` is the chain value before `start`. `bytes` is the size of all records before `start`. */
      readonly chain: number;
      readonly bytes: number;
      readonly records: readonly Uint8Array[];
    }
  /**
   * A follower reports the end of a fetch: it has installed the snapshot, or given up. If it has given up, the leader
   * offers another snapshot.
   */
  | {
      readonly type: 'snapshot-result';
      readonly from: ServerId;
      readonly index: number;
      readonly installed: boolean;
    }
  /**
   * A follower that is short of disk space reports how many bytes it has left once its log up to `index` is written and
   * applied. Earlier releases drop this message as malformed.
   */
  | { readonly type: 'room'; readonly from: ServerId; readonly index: number; readonly bytes: number }
  /**
   * A follower tells the leader that the entry at `index`, of term `entryTerm`, is committed. The follower knows
   * because it has fetched a part of a former leader's snapshot, and a snapshot covers only committed entries. Older
   * programs ignore this message.
   */
  | {
      readonly type: 'committed';
      readonly from: ServerId;
      readonly index: number;
      readonly entryTerm: number;
    };
