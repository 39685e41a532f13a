/**
 * The types of the Raft log's contents: the commands that the state machine executes, the results that it caches, and
 * the effects that the server must carry out. wire/command-codec.ts defines their encoding.
 *
 * Only the leader knows which waiters are unresponsive and which leases have expired. It includes these facts in the
 * command, so that every replica makes the same decision.
 */

import type { Code, Reason } from '../base/codes.ts';

export type LockMode = 'exclusive' | 'shared';

/** The mode in which a client requests a lock. `slots` makes a shared lock a semaphore with at most that many holders. */
export interface SharingMode {
  readonly mode: LockMode;
  readonly slots?: number;
}
/**
 * `lease`: the session represents a named lease, which clients hold by name. The leader opens it as `named-lease`,
 * which counts against LEASES_MAX. Entries written below cluster version 5 have `lease`, which counts as a session.
 */
export type SessionProfile = 'default' | 'coursework' | 'lease' | 'named-lease';

/**
 * Identifies a lock holder or waiter: one handle of one session. `owner` is the handle's number, which the session
 * assigns, starting at 1.
 */
export interface Holder {
  readonly session: number;
  readonly owner: number;
}

/**
 * A waiter that has sent the leader nothing for three of its retransmission intervals. The log entry that removes it
 * from the queue lists it.
 */
export interface UnresponsiveWaiter extends Holder {
  readonly lock: string;
}

/**
 * Makes an operation conditional on `token` being the current exclusive grant of this lock. Any session may hold the
 * grant.
 */
export interface Fence {
  readonly lock: string;
  readonly token: number;
}

/** A change of one key. */
export type KeyOperation =
  | { readonly type: 'kv-put'; readonly key: string; readonly value: string }
  | { readonly type: 'kv-delete'; readonly key: string }
  /** If `expect` is null, the key must not exist. */
  | { readonly type: 'kv-cas'; readonly key: string; readonly expect: string | null; readonly value: string };

/**
 * A log's retention limits. Records beyond them are deleted automatically. `ageMs` is measured in cluster time, which
 * advances only while there is a leader. An absent field means no limit.
 */
export interface Retention {
  readonly bytes?: number;
  readonly ageMs?: number;
}

/** A change of a log. */
export type LogOperation =
  | {
      readonly type: 'append';
      readonly log: string;
      readonly data: Uint8Array;
      /** Null for a log without a guard. */
      readonly fence: Fence | null;
      /** The writer's time for the record, instead of the leader's clock. Needs cluster version 7. */
      readonly timeMs?: number;
    }
  | {
      readonly type: 'create-log';
      readonly log: string;
      readonly guard: string | null;
      readonly keep?: Retention;
    }
  | LogMaintenance;

/** A change that deletes records, at once or later. It needs no fencing token, even if the log has a guard. */
export type LogMaintenance =
  /** Changes a log's retention. */
  | {
      readonly type: 'keep-log';
      readonly log: string;
      readonly keep: Retention;
      /** Existing records keep their ages. The leader always sets this; entries below cluster version 5 lack it. */
      readonly keepsAges?: true;
      /** The limit that keeps its present value. Needs cluster version 6, and implies `keepsAges`. */
      readonly stays?: keyof Retention;
    }
  | { readonly type: 'delete-log'; readonly log: string }
  | { readonly type: 'trim-log'; readonly log: string; readonly before: number };

/** A key's lifetime is its TTL and the grant that owns it. A new value removes both, unless the write keeps them. */
export interface LifetimeChoice {
  /** Needs cluster version 6, from which on the leader sets it in every `kv-add`. */
  readonly keepsLifetime?: true;
}

/** One write of a transaction. */
export type TransactionWrite =
  | (Extract<KeyOperation, { type: 'kv-put' }> & LifetimeChoice)
  | (Extract<KeyOperation, { type: 'kv-cas' }> & LifetimeChoice)
  | Extract<KeyOperation, { type: 'kv-delete' }>
  /** Adds `by` to the key's integer value. An absent key counts as 0. */
  | ({ readonly type: 'kv-add'; readonly key: string; readonly by: number } & LifetimeChoice)
  /** Changes nothing, but fails unless the key has this revision. 0: the key must not exist. */
  | { readonly type: 'kv-check'; readonly key: string; readonly revision: number }
  /** Makes the key ephemeral: it is deleted when the transaction's grant, exclusive or shared, ends. */
  | { readonly type: 'kv-bind'; readonly key: string }
  /** Deletes the key after `ttlMs`, unless a later write removes its lifetime. */
  | { readonly type: 'kv-expire'; readonly key: string; readonly ttlMs: number }
  | { readonly type: 'append'; readonly log: string; readonly data: Uint8Array; readonly timeMs?: number }
  /** Appends several records in one step, whose result is the first offset. Needs cluster version 6. */
  | {
      readonly type: 'append-many';
      readonly log: string;
      readonly records: readonly Uint8Array[];
      /** The writer's time for each record, or null for the leader's clock. Needs cluster version 7. */
      readonly times?: readonly (number | null)[];
      /** `times` says when the writer read the records, and applies only to those that have waited for over a second. */
      readonly areReadTimes?: true;
    }
  /** Changes nothing. Its result is the leader's wall clock in the entry. Needs cluster version 7. */
  | { readonly type: 'read-clock' };

/** A write of keys or logs. */
export type PlainWrite =
  | LogOperation
  | KeyOperation
  /** A transaction: applies all writes in order, or none. */
  | { readonly type: 'batch'; readonly fence: Fence | null; readonly writes: readonly TransactionWrite[] }
  /** Executes the operation only if the fencing token is current. Needs cluster version 6 for a log. */
  | { readonly type: 'fenced'; readonly fence: Fence; readonly operation: KeyOperation | LogMaintenance };

/** The operations that accept an idempotency key. */
export type WriteOperation =
  | PlainWrite
  /**
   * Executes the write only if each token belongs to a current grant of its lock, exclusive or shared. Otherwise the result
   * has code 6, the reason token-not-current, and the 1-based position of a stale token. Needs cluster version 7.
   */
  | { readonly type: 'if-held'; readonly tokens: readonly Fence[]; readonly operation: PlainWrite };

/** Identifies a write of a client that numbers its writes. */
export interface ClientSequence {
  readonly clientId: number;
  /** The number of this write, starting at 1. */
  readonly sequence: number;
  /**
   * The number of the sender that the client id was issued to, followed by CLIENT_ID_SALT_DIGITS decimal digits of
   * salt.
   */
  readonly sender: number;
}

/** An administrative request: a membership change, a leadership transfer or a cluster version upgrade. */
export type ClusterChange =
  /**
   * Adds a server that has requested to join. It is later promoted to voter automatically. If `address` is empty, the
   * leader uses the address that the server advertised.
   */
  | { readonly type: 'member-add'; readonly node: string; readonly address: string }
  | { readonly type: 'member-remove'; readonly node: string }
  /** If `node` is empty, the leader chooses its successor. */
  | { readonly type: 'transfer-leader'; readonly node: string }
  /** Raises the cluster version to the highest one that every member supports. */
  | { readonly type: 'raise-version' };

/** One request of a client that changes the state. */
export type Operation =
  | {
      readonly type: 'acquire';
      readonly lock: string;
      readonly owner: number;
      readonly mode: LockMode;
      /** Only valid with mode 'shared'. */
      readonly slots?: number;
      /** The granted TTL, which the leader has already clamped to the limits. */
      readonly ttlMs: number;
      /**
       * The client's retransmission interval while it waits. After three intervals without a message, the client counts
       * as unresponsive.
       */
      readonly resendMs: number;
      /**
       * False for `--try`: if the lock is held, the request is refused at once (code 2, lock-is-held) instead of
       * queued.
       */
      readonly wait: boolean;
    }
  /** Ends an owner's wait for a lock. For sessions with a request window. */
  | { readonly type: 'cancel'; readonly lock: string; readonly owner: number }
  /**
   * Cancels the session's acquire with this slot and sequence number. A queued acquire leaves the queue, and one that
   * has not arrived yet will never execute. The result is that of the acquire. For sessions with a request table.
   */
  | {
      readonly type: 'cancel-acquire';
      readonly lock: string;
      readonly owner: number;
      readonly slot: number;
      readonly sequence: number;
    }
  | { readonly type: 'release'; readonly lock: string; readonly owner: number; readonly token: number }
  /** With `upToToken`, ends only the grants with at most that fencing token. */
  | { readonly type: 'force-release'; readonly lock: string; readonly upToToken?: number }
  | WriteOperation
  /**
   * Executes the operation, unless an earlier request had the same idempotency key, in which case it returns the cached
   * result.
   */
  | {
      readonly type: 'once';
      readonly key: string | ClientSequence;
      /**
       * In the Raft log: the leader's hash of the operation, in hexadecimal. In a client's request: the sender whose
       * quota the key counts against, or '' for the session.
       */
      readonly digest: string;
      readonly operation: WriteOperation;
    }
  /** Issues a client id, which only this sender can use. */
  | { readonly type: 'new-client-id'; readonly sender: number }
  /**
   * Does not change the machine's state. Only the first leader to apply this entry executes the change, and only once.
   */
  | { readonly type: 'administer'; readonly change: ClusterChange }
  | { readonly type: 'close-session' };

/** The numbers that identify a request. The session's type determines which of the last two fields applies. */
export interface RequestNumber {
  /** Starts at 1, and is never reused within a session. */
  readonly sequence: number;
  /** In a session with a request window: the client has received the responses to all requests below this number. */
  readonly answeredBelow: number;
  /**
   * In a session with a request table: the request's slot, from 0. The client has received the response to the slot's
   * previous request.
   */
  readonly slot?: number;
}

export type Command =
  /** The first entry of a cluster. Creates file_0 … file_(files-1), guarded by the lock "files". */
  | { readonly type: 'bootstrap'; readonly files: number }
  /** The client chooses `nonce` (32 hexadecimal digits), so that a retry returns the same session. */
  | {
      readonly type: 'open-session';
      readonly nonce: string;
      readonly profile: SessionProfile;
      /** The session gets a table of open requests instead of a window. Absent below cluster version 3. */
      readonly hasTable?: true;
    }
  | ({
      readonly type: 'request';
      readonly session: number;
      readonly operation: Operation;
      readonly unresponsive: readonly UnresponsiveWaiter[];
      /**
       * The cluster time (total time with a leader), as this leader measures it. Present only in entries whose effect
       * depends on it, and in entries that only advance the time, whose session is 0.
       */
      readonly timeMs?: number;
      /**
       * The leader's wall clock, in milliseconds since 1970. It is the time of the entry's records, or limits their
       * writer's. Needs cluster version 6, from which on the leader sets it in every entry that appends.
       */
      readonly wallMs?: number;
    } & RequestNumber)
  /** The leader proposes this when a session has timed out and all of its leases have expired. */
  | {
      readonly type: 'end-session';
      readonly session: number;
      readonly unresponsive: readonly UnresponsiveWaiter[];
    }
  /**
   * Ends the listed grants whose tokens are still current. Has no effect unless `term` equals the term of the Raft
   * entry that carries this command.
   */
  | {
      readonly type: 'expire';
      readonly term: number;
      readonly grants: readonly { readonly lock: string; readonly token: number }[];
      readonly unresponsive: readonly UnresponsiveWaiter[];
    }
  /** Advances the cluster time and deletes expired keys. */
  | { readonly type: 'expire-keys'; readonly timeMs: number }
  /** Compacts the history of key changes that watchers read. */
  | { readonly type: 'compact' }
  /** Enforces retention: removes the records below `before` from the log with this id. */
  | { readonly type: 'trim'; readonly log: number; readonly before: number }
  /**
   * Stores the latest time of the trimmed and untimed records of the log with this id, if it begins at `start` and has
   * no bound yet. It also advances the cluster time. Needs cluster version 7.
   */
  | {
      readonly type: 'bound-times';
      readonly log: number;
      readonly start: number;
      readonly latestMs: number;
      readonly timeMs: number;
    }
  /** Removes unresponsive waiters that block other clients from their queues. */
  | { readonly type: 'skip-waiters'; readonly unresponsive: readonly UnresponsiveWaiter[] };

/**
 * The result of a request, which its session caches. `value` is:
 * - acquire: the fencing token
 * - append: the offset
 * - kv-put, kv-delete and kv-cas: the revision
 * - create-log: the log's id
 * - new-client-id: the id
 * - release: the remaining reentrancy depth
 * - batch: the revision after the transaction; if rejected, the 1-based position of the write that failed
 * - a rejection that concerns a fencing token: the lock's current exclusive token, or 0
 *
 * `ttlMs` is the granted TTL of an acquire, and 0 for everything else.
 */
export interface OperationResult {
  readonly code: Code;
  readonly reason: Reason;
  readonly value: number;
  readonly ttlMs: number;
  /** Only for a successful transaction: the offset, sum or revision of each write. */
  readonly results?: readonly number[];
}

/**
 * A change to the record files, to be applied in order. Offsets are record ordinals. `chain` is the CRC-32C over all
 * records so far.
 */
export type FileEffect =
  | { readonly type: 'create'; readonly id: number; readonly name: string }
  | {
      readonly type: 'append';
      readonly id: number;
      readonly offset: number;
      readonly data: Uint8Array;
      /** The log's chain value, including this record. */
      readonly chain: number;
      /** The record's time. Once a record of a log has one, all later ones do. */
      readonly timeMs?: number | undefined;
    }
  | { readonly type: 'delete'; readonly id: number; readonly name: string }
  /** Removes the records below `before`. */
  | { readonly type: 'trim'; readonly id: number; readonly before: number };

/** A log as the snapshot's manifest and `log list` show it. */
export interface LogInfo {
  readonly id: number;
  readonly name: string;
  readonly guard: string | null;
  /** The offset of the first retained record. */
  readonly start: number;
  /** One past the last record, which is the next offset. */
  readonly count: number;
  /** Bytes of all records ever appended, including trimmed ones. Never shrinks. */
  readonly bytes: number;
  readonly chain: number;
}

export interface Grant extends Holder, SharingMode {
  readonly lock: string;
  readonly token: number;
  readonly depth: number;
  readonly ttlMs: number;
}

export interface Waiter extends Holder, SharingMode {
  readonly lock: string;
  readonly sequence: number;
  readonly ttlMs: number;
  readonly resendMs: number;
}

export interface KvChange {
  readonly key: string;
  /** Null if the key was deleted. */
  readonly value: string | null;
  readonly revision: number;
}

/** The state of a numbered request in its session. */
export type RequestState =
  | { readonly type: 'unseen' }
  | { readonly type: 'pending' }
  | { readonly type: 'answered'; readonly answer: OperationResult }
  /** The client has already acknowledged this request's response, so the server drops the duplicate and counts it. */
  | { readonly type: 'below' }
  /** The request's sequence number or slot is not allowed. The request is rejected. */
  | { readonly type: 'above' }
  | { readonly type: 'no-session' };

/** The effects of one applied command, for the server to act on. Each list is in chronological order. */
export interface Effects {
  /** The requests that this command completed: its own, and those of waiters that were granted a lock or dequeued. */
  readonly answers: readonly {
    readonly session: number;
    readonly sequence: number;
    readonly answer: OperationResult;
  }[];
  /**
   * False if the command changed nothing: for example a duplicate request, a session that had already ended, or an
   * expire whose grants had already ended.
   */
  readonly executed: boolean;
  /** The session that the command opened. A duplicate open executes nothing, but returns the same session here. */
  readonly opened: { readonly nonce: string; readonly session: number } | null;
  /** 'too-many-sessions', 'too-many-leases' or 'malformed' if an open was refused, otherwise 'none'. */
  readonly openRefused: Reason;
  /** Includes re-entries: the same token with a greater depth. */
  readonly granted: readonly Grant[];
  readonly ended: readonly (Holder & {
    readonly lock: string;
    readonly token: number;
    readonly cause: GrantEndCause;
  })[];
  readonly queued: readonly Waiter[];
  /** Every waiter that left a queue, with or without a grant. */
  readonly dequeued: readonly Waiter[];
  readonly endedSessions: readonly number[];
  /** The names of the leases whose grants have ended. */
  readonly endedLeases: readonly string[];
  readonly files: readonly FileEffect[];
  /** The logs that were created, deleted, trimmed or appended to. */
  readonly changedLogs: readonly string[];
  readonly kvChanges: readonly KvChange[];
  /** The fencing tokens of the grants that gained ephemeral keys. */
  readonly bound: readonly number[];
  /** True if a write was rejected for a stale fencing token: the client was late, or the token was stolen. */
  readonly hasStaleToken: boolean;
}

export type GrantEndCause = 'released' | 'expired' | 'forced' | 'session-ended';
