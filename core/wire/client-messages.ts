/**
 * The messages between clients and servers. This file has only types; wire/client-codec.ts has the bytes.
 *
 * A request that changes something has a number within its session (`sequence` ≥ 1) and is executed at most once. Other
 * requests have `sequence` 0 and may be executed repeatedly.
 *
 * `request` numbers the client's exchanges within its boot, so that each answer finds its caller. `attempt` counts the
 * transmissions of one request, from 1, and the response repeats it.
 */

import type { Code, Reason } from '../base/codes.ts';
import type { ServerFault, StandingFault } from '../base/faults.ts';
import type {
  Answer,
  ClusterChange,
  Grant,
  Keep,
  KvChange,
  LogInfo,
  Operation,
  SessionProfile,
  Waiter,
} from '../state-machine/commands.ts';
import type { RaftNotes } from './raft-trace.ts';

/** What the holder of a lock calls itself: one owner of a session, or with owner 0 the whole session. */
export interface ClientName {
  readonly owner: number;
  readonly name: string;
}

export interface ClientRequest {
  readonly request: number;
  readonly attempt: number;
  /** 0 for requests without a session: reads, pings and open-session. */
  readonly session: number;
  readonly sequence: number;
  /**
   * In a session with a window, the client has the answers of all requests below this number. With open-session, 0 asks
   * for a table of open requests; servers without such tables ignore that. For a session with a table, see
   * deferred-release.ts.
   */
  readonly answeredBelow: number;
  readonly body: RequestBody;
}

/**
 * The client's number for one listing, the same in the requests for all its pages. The server then answers them from one
 * moment (server/service/listings.ts). Without it, each page shows the present state.
 */
type ListingNumber = number;

export type ListBody = Extract<RequestBody, { type: 'kv-list' | 'lock-list' | 'log-list' }>;

export type RequestBody =
  | { readonly type: 'ping' }
  | { readonly type: 'status' }
  /** Asks one server for its notes of Raft, from number `since` on. */
  | { readonly type: 'raft-notes'; readonly since: number }
  /** `nonce`: 32 hexadecimal digits. */
  | { readonly type: 'open-session'; readonly nonce: string; readonly profile: SessionProfile }
  | { readonly type: 'keep-alive' }
  /** `slot` is there only in a session with a table of open requests. */
  | { readonly type: 'operation'; readonly operation: Operation; readonly slot?: number }
  | { readonly type: 'renew'; readonly lock: string; readonly owner: number; readonly token: number }
  /**
   * Renews a lease by its name, or keeps its place in a lock's queue. Needs cluster version 4. Servers of earlier
   * releases refuse an `action` as malformed:
   * - `join`: the request is part of an acquire
   * - `join-once`: the same, but refused if a grant of this name has ended
   * - `end`: ends the lease, unless it was renewed in the last `answeredBelow` milliseconds or another client has
   *   joined it after this one
   */
  | { readonly type: 'lease'; readonly lease: string; readonly action?: 'join' | 'join-once' | 'end' }
  /** Says what this session calls itself. The answer is `kept-alive`. The leader remembers it, no log does. */
  | { readonly type: 'introduce'; readonly names: readonly ClientName[] }
  /**
   * With `waitMs` > 0, a server that has no record at `from` answers when there is one, or when the time is over.
   *
   * `identity` names one particular log, since a deleted log's name can be used again.
   * - An identity: the server reads this log only, and no other log of the same name.
   * - '': the server reads the present log of this name and returns its identity.
   * - Absent: the server reads the present log of this name and returns no identity.
   */
  | {
      readonly type: 'read-log';
      readonly log: string;
      readonly from: number;
      readonly limit: number;
      readonly waitMs: number;
      readonly stale: boolean;
      readonly identity?: string;
    }
  | { readonly type: 'kv-get'; readonly key: string; readonly stale: boolean }
  /** Lists the keys with `prefix`, in order, after the key `after` ('' for the first page). */
  | {
      readonly type: 'kv-list';
      readonly prefix: string;
      readonly after: string;
      readonly limit: number;
      readonly stale: boolean;
      readonly listing?: ListingNumber;
    }
  /** Asks for the changes above revision `since`. Waits like read-log. */
  | { readonly type: 'kv-changes'; readonly prefix: string; readonly since: number; readonly waitMs: number }
  | {
      readonly type: 'lock-list';
      readonly after: string;
      readonly limit: number;
      /** True if the answer is to give the holders' addresses. Absent means no. */
      readonly addresses?: boolean;
      /** True if the answer is to tell the holders' slots. Only beside `addresses`. Absent means no. */
      readonly slots?: boolean;
      /** True if the answer is to tell the clients' names, and the addresses of waiters too. Only beside `slots`. */
      readonly names?: boolean;
      readonly listing?: ListingNumber;
    }
  /** Asks one server, whether it leads or not, what it has seen go wrong with locks since its incident `since`. */
  | { readonly type: 'lock-incidents'; readonly since: number }
  | {
      readonly type: 'log-list';
      readonly after: string;
      readonly limit: number;
      /** Absent means no. */
      readonly stale?: boolean;
      /** True if the answer is to tell what the logs keep. Absent means no. */
      readonly keeps?: boolean;
      readonly listing?: ListingNumber;
    }
  /** A cluster change without a number, as older clients send it. Repeating it changes nothing. */
  | ClusterChange
  /** Asks for a part of the state as of entry `index`; 0 means the present state. */
  | { readonly type: 'backup'; readonly index: number; readonly offset: number }
  /**
   * Asks for records of the log with id `log`, as they were at entry `index`. The client has asked for that entry's
   * state first.
   */
  | { readonly type: 'backup-records'; readonly index: number; readonly log: number; readonly from: number }
  /** The client chooses the fault's id, so that a repeated request adds no second fault. */
  | { readonly type: 'fault-add'; readonly id: string; readonly ttlMs: number; readonly fault: ServerFault }
  /** Clears one fault, or all if `id` is ''. */
  | { readonly type: 'fault-clear'; readonly id: string }
  | { readonly type: 'fault-list' };

export interface LockInfo {
  readonly lock: string;
  readonly grants: readonly (Pick<Grant, 'session' | 'owner' | 'token' | 'mode' | 'depth' | 'ttlMs'> & {
    /** What is left of the lease by the leader's clock. Negative if it is over and no client waits for the lock. */
    readonly remainingMs: number;
    /**
     * The address that the holder's last message came from, `host:port`. Absent if the leader has not heard the holder,
     * or if the client did not ask for addresses.
     */
    readonly address?: string;
    /** How many holders this one allows, if it holds the lock with slots. */
    readonly slots?: number;
    /** What the holder calls itself. Absent if it has not told the present leader. */
    readonly client?: string;
  })[];
  /** Those who wait, the next one first. `address` and `client` are as for grants. */
  readonly waiters: readonly (Pick<Waiter, 'session' | 'owner' | 'mode'> & {
    readonly address?: string;
    readonly client?: string;
  })[];
}

/** A client was late: its lease ran out while another client waited, or its write came with a token that is out of date. */
export interface LockIncident {
  /** Counts the incidents of one server, from 1. A server that starts again counts anew. */
  readonly number: number;
  readonly type: 'lease-expired' | 'write-refused';
  readonly lock: string;
  /** The token of the late client. */
  readonly token: number;
  /** What the late client calls itself; absent if unknown. */
  readonly client?: string;
  /** The holder that the lock had then; null: none. */
  readonly current: { readonly token: number; readonly client?: string } | null;
  readonly msAgo: number;
}

export interface KvEntry {
  readonly key: string;
  readonly value: string;
  readonly revision: number;
}

export interface MemberStatus {
  readonly id: string;
  readonly address: string;
  readonly role: 'leader' | 'follower' | 'candidate' | 'learner' | 'unknown';
  readonly voter: boolean;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly durableIndex: number;
  readonly reachable: boolean;
}

/**
 * The cluster as one server sees it. `health` is 'ok' or says in words what is wrong. `metrics` are named numbers for
 * the agent.
 */
export interface ServerStatus {
  readonly node: string;
  readonly version: string;
  readonly cluster: string;
  readonly clusterId: string;
  readonly leader: string | null;
  readonly term: number;
  readonly members: readonly MemberStatus[];
  readonly health: string;
  readonly insecure: boolean;
  readonly uptimeMs: number;
  readonly metrics: readonly { readonly name: string; readonly value: number }[];
}

export type ResponseBody =
  | { readonly type: 'pong'; readonly node: string }
  | { readonly type: 'status'; readonly status: ServerStatus }
  | { readonly type: 'raft-notes'; readonly page: RaftNotes }
  /** Code 3: the request is under way, so the client can wait longer before it asks again. */
  | { readonly type: 'ack' }
  | { readonly type: 'opened'; readonly session: number; readonly hasTable?: true }
  | { readonly type: 'kept-alive' }
  /**
   * The answer to a numbered request. `answer` is stored, so every repetition of the request gets the same bytes.
   *
   * For an acquire, `grantAttempt` is the last attempt that this leader had received before it appended the entry that
   * granted the lock. 0 means unknown.
   */
  | { readonly type: 'answer'; readonly answer: Answer; readonly grantAttempt: number }
  /**
   * The leader of `term` will write this release, unless it loses the leadership first. The `answer` follows when it has.
   * Only a client that has said that it repeats the release gets this.
   */
  | { readonly type: 'released-early'; readonly term: number }
  /** `confirmedAttempt` is the last attempt that came before the leader began the round that confirmed the renewal. */
  | { readonly type: 'renewed'; readonly ttlMs: number; readonly confirmedAttempt: number }
  /** `token` is 0 while the lease waits for the lock. `confirmedAttempt` means the same as in `renewed`. */
  | {
      readonly type: 'leased';
      /** Only in response to a request with an `action`. */
      readonly sharing?: Pick<Grant, 'mode' | 'slots'>;
      readonly session: number;
      readonly lock: string;
      readonly token: number;
      readonly ttlMs: number;
      readonly confirmedAttempt: number;
    }
  /**
   * `from` is the offset of the first record. `count` is the log's next offset at the time of the read.
   *
   * `identity` is there only if the client asked for it. No other log ever has the same one, not even a later log of
   * the same name, or the same log after a restore from a backup.
   */
  | {
      readonly type: 'records';
      readonly from: number;
      readonly count: number;
      readonly records: readonly Uint8Array[];
      readonly identity?: string;
    }
  | { readonly type: 'kv-value'; readonly entry: KvEntry | null; readonly revision: number }
  | {
      readonly type: 'kv-entries';
      readonly entries: readonly KvEntry[];
      readonly more: boolean;
      readonly revision: number;
    }
  /** `revision` is the `since` for the client's next request. */
  | { readonly type: 'kv-changes'; readonly changes: readonly KvChange[]; readonly revision: number }
  | {
      readonly type: 'locks';
      /** These entries have no addresses. `addresses` lists them by session. */
      readonly locks: readonly LockInfo[];
      readonly more: boolean;
      readonly addresses?: readonly { readonly session: number; readonly address: string }[];
      /** Those of the holders that have slots, by token. */
      readonly slots?: readonly { readonly token: number; readonly slots: number }[];
      /** Those of the holders and waiters that have one. */
      readonly names?: readonly (ClientName & { readonly session: number })[];
    }
  /** The oldest first. */
  | { readonly type: 'lock-incidents'; readonly incidents: readonly LockIncident[] }
  /** All faults that are in force after the requested change. */
  | { readonly type: 'faults'; readonly faults: readonly StandingFault[] }
  /** The requested cluster change is committed, or the leadership was handed over. */
  | { readonly type: 'changed' }
  | {
      readonly type: 'backup-part';
      readonly index: number;
      readonly sizeBytes: number;
      readonly bytes: Uint8Array;
    }
  | {
      readonly type: 'logs';
      readonly logs: readonly LogInfo[];
      readonly more: boolean;
      /** What those of the logs keep that do not keep everything. Only if the client asked for it. */
      readonly keeps?: readonly { readonly log: string; readonly keep: Keep }[];
    }
  /**
   * The request was not executed. Code 5 is used only if it was never appended to the log.
   *
   * `leader` is the leader's address, or '' if unknown. With the reason not-leader, a client tries there at once.
   * `comeBackMs` is how long the client must wait before it asks this server again. If it is 0 or absent, the client
   * chooses the time.
   */
  | {
      readonly type: 'refused';
      readonly code: Code;
      readonly reason: Reason;
      readonly leader: string;
      readonly comeBackMs?: number;
    };

export interface ClientResponse {
  readonly request: number;
  readonly attempt: number;
  readonly body: ResponseBody;
}
