/**
 * The contents of the replicated log: the commands that the state machine executes, the answers that it keeps, and the
 * effects that it asks the server for. These are only the types; the bytes are in wire/command-codec.ts.
 *
 * Some facts are known only to the leader, such as which waiters have fallen silent and which leases are over. The
 * leader puts them into the command, so that every replica decides the same.
 */

import type { Code, Reason } from '../base/codes.ts';
import type { RequestNumber } from './requests.ts';

export type LockMode = 'exclusive' | 'shared';

/**
 * How a client wants to hold a lock. With `slots` it shares the lock, but with so few others that there are at most that
 * many holders. Slots need cluster version 4.
 */
export interface Sharing {
  readonly mode: LockMode;
  readonly slots?: number;
}
/**
 * `lease`: the session stands for a lock that clients hold by its name. Needs cluster version 4. From version 5 on the
 * leader opens it as `named-lease`, which counts against LEASES_MAX and not against SESSIONS_MAX.
 */
export type SessionProfile = 'default' | 'coursework' | 'lease' | 'named-lease';

/**
 * A holder of a lock, or a waiter for it: one handle of one session. The session numbers its handles itself, from 1;
 * `owner` is that number.
 */
export interface Holder {
  readonly session: number;
  readonly owner: number;
}

/**
 * A waiter that the leader has not heard for three of the waiter's resend intervals. The log entry that removes it from
 * the queue names it.
 */
export interface SilentWaiter extends Holder {
  readonly lock: string;
}

/**
 * The operation happens only if `token` is the current exclusive grant of this lock. Any session may hold the grant.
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
 * How much a log keeps. What exceeds it goes by itself. `ageMs` counts the time that the cluster has had leaders. An
 * absent limit is none.
 */
export interface Keep {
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
    }
  | {
      readonly type: 'create-log';
      readonly log: string;
      readonly guard: string | null;
      /** Needs cluster version 4. */
      readonly keep?: Keep;
    }
  /** Sets what a log keeps from now on. Needs cluster version 4. */
  | {
      readonly type: 'keep-log';
      readonly log: string;
      readonly keep: Keep;
      /** The records keep their ages. The leader sets this from cluster version 5 on. */
      readonly keepsAges?: true;
    }
  | { readonly type: 'delete-log'; readonly log: string }
  | { readonly type: 'trim-log'; readonly log: string; readonly before: number };

/** One of several writes at once. */
export type BatchWrite =
  | KeyOperation
  /** Adds `by` to the whole number that is the key's value. An absent key counts as 0. */
  | { readonly type: 'kv-add'; readonly key: string; readonly by: number }
  /** Changes nothing, but fails unless the key has this revision. 0: the key must not exist. */
  | { readonly type: 'kv-check'; readonly key: string; readonly revision: number }
  /**
   * Binds the key to the grant under which the batch is written, exclusive or shared. The key is deleted when the grant
   * ends.
   */
  | { readonly type: 'kv-bind'; readonly key: string }
  /** Deletes the key after `ttlMs`, unless it changes before. Needs cluster version 5. */
  | { readonly type: 'kv-expire'; readonly key: string; readonly ttlMs: number }
  | { readonly type: 'append'; readonly log: string; readonly data: Uint8Array };

/** What a client can ask for under an idempotency key. */
export type WriteOperation =
  | LogOperation
  | KeyOperation
  /** Carries out all writes, in their order, or none of them. Needs cluster version 4. */
  | { readonly type: 'batch'; readonly fence: Fence | null; readonly writes: readonly BatchWrite[] }
  /** Executes the operation only if the fence holds. Needs cluster version 2. */
  | { readonly type: 'fenced'; readonly fence: Fence; readonly operation: KeyOperation };

/** Identifies a write of a client that numbers its writes. Needs cluster version 5. */
export interface ClientSequence {
  readonly clientId: number;
  /** From 1. */
  readonly sequence: number;
  /** The sender that the id was issued to, followed by the id's CLIENT_ID_SALT_DIGITS decimal digits. */
  readonly sender: number;
}

/** A request of an operator: a change of the members, of the leader or of the cluster version. */
export type ClusterChange =
  /**
   * Admits a server that has asked to join. The server later becomes a voter without another request. If `address`
   * is empty, the leader uses the address that the server gave.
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
      /** With mode 'shared' alone. */
      readonly slots?: number;
      /** The granted time to live, in milliseconds. The leader has already brought it within the limits. */
      readonly ttlMs: number;
      /**
       * How often the client repeats the request while it waits, in milliseconds. After three intervals without a
       * message, the client counts as silent.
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
   * Takes back the session's own acquire with this slot and sequence. If the acquire waits, it leaves the queue. If it
   * has not arrived yet, it will never run. The answer says what became of the acquire. For sessions with a request
   * table.
   */
  | {
      readonly type: 'take-back';
      readonly lock: string;
      readonly owner: number;
      readonly slot: number;
      readonly sequence: number;
    }
  | { readonly type: 'release'; readonly lock: string; readonly owner: number; readonly token: number }
  | { readonly type: 'force-release'; readonly lock: string }
  | WriteOperation
  /**
   * Executes the operation, unless an earlier request had the same idempotency key. Then the answer is that request's.
   * Needs cluster version 4.
   */
  | {
      readonly type: 'once';
      readonly key: string | ClientSequence;
      /**
       * In the log: what the leader has computed from the operation, in hexadecimal. In a client's request: the sender
       * that is charged for the key, or '' for the session. Leaders of earlier releases overwrite it unread.
       */
      readonly digest: string;
      readonly operation: WriteOperation;
    }
  /** Issues a client id, which only this sender can use. Needs cluster version 5. */
  | { readonly type: 'new-client-id'; readonly sender: number }
  /**
   * Does not change the machine's state. The leader that applies this entry first carries the change out, once, and no
   * other leader does. Needs cluster version 3.
   */
  | { readonly type: 'administer'; readonly change: ClusterChange }
  | { readonly type: 'close-session' };

export type Command =
  /** The first entry of a cluster. Creates file_0 … file_(files-1), guarded by the lock "files". */
  | { readonly type: 'bootstrap'; readonly files: number }
  /** The client chooses `nonce` (32 hexadecimal digits). If it sends the request again, it gets the same session. */
  | {
      readonly type: 'open-session';
      readonly nonce: string;
      readonly profile: SessionProfile;
      /** The session gets a table of open requests instead of a window. Needs cluster version 3. */
      readonly hasTable?: true;
    }
  | ({
      readonly type: 'request';
      readonly session: number;
      readonly operation: Operation;
      readonly silent: readonly SilentWaiter[];
      /**
       * How long the cluster has had leaders, in milliseconds, as this leader measures it. Only in entries whose effect
       * depends on it, and in those that do nothing else: their session is 0. Needs cluster version 4.
       */
      readonly timeMs?: number;
    } & RequestNumber)
  /**
   * The leader proposes this when it has not heard a session for the session's timeout and all of its leases are over.
   */
  | { readonly type: 'end-session'; readonly session: number; readonly silent: readonly SilentWaiter[] }
  /**
   * Ends the named grants whose tokens are still current, but only if `term` is the term of the entry with this
   * command.
   */
  | {
      readonly type: 'expire';
      readonly term: number;
      readonly grants: readonly { readonly lock: string; readonly token: number }[];
      readonly silent: readonly SilentWaiter[];
    }
  /** Advances the cluster's time, and deletes keys whose TTL is over. Needs cluster version 5. */
  | { readonly type: 'expire-keys'; readonly timeMs: number }
  /** Compacts the history of key changes that watchers read. Needs cluster version 5. */
  | { readonly type: 'compact' }
  /** Removes the records of the log with this id below `before`, since it keeps no more. Needs cluster version 4. */
  | { readonly type: 'trim'; readonly log: number; readonly before: number }
  /**
   * Removes silent waiters from their queues if they keep other clients from getting the lock. Needs cluster version 2.
   */
  | { readonly type: 'pass-over'; readonly silent: readonly SilentWaiter[] };

/**
 * The answer that a session keeps for a numbered request. `value` is:
 * - acquire: the token
 * - append: the offset
 * - kv-put, kv-delete and kv-cas: the revision
 * - create-log: the log's id
 * - new-client-id: the id
 * - release: the depth that is left
 * - batch: the revision after it; for a refusal the place of the write that failed, from 1
 * - a refusal that concerns a token: the lock's current exclusive token, or 0
 *
 * `ttlMs` is the granted time to live of an acquire, and 0 for everything else.
 */
export interface Answer {
  readonly code: Code;
  readonly reason: Reason;
  readonly value: number;
  readonly ttlMs: number;
  /** Only of a batch that was done: for each write the offset, the sum or the revision. */
  readonly results?: readonly number[];
}

/**
 * What the record files must do, in order. Offsets are record ordinals. `chain` is the CRC-32C over all records so far.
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
    }
  | { readonly type: 'delete'; readonly id: number; readonly name: string }
  /** Removes the records below `before`. */
  | { readonly type: 'trim'; readonly id: number; readonly before: number };

/** A log as the snapshot's manifest and `log list` show it. */
export interface LogInfo {
  readonly id: number;
  readonly name: string;
  readonly guard: string | null;
  /** The first record that is kept. */
  readonly start: number;
  /** One past the last record, which is the next offset. */
  readonly count: number;
  /** Bytes of all records ever appended, including trimmed ones. Never shrinks. */
  readonly bytes: number;
  readonly chain: number;
}

export interface Grant extends Holder, Sharing {
  readonly lock: string;
  readonly token: number;
  readonly depth: number;
  readonly ttlMs: number;
}

export interface Waiter extends Holder, Sharing {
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
  | { readonly type: 'answered'; readonly answer: Answer }
  /** The client has said that it has the answer. The request is dropped and counted. */
  | { readonly type: 'below' }
  /** The client gave the request a number that is not allowed. The request is refused. */
  | { readonly type: 'above' }
  | { readonly type: 'no-session' };

/**
 * What one applied command did, so that the server can act on it. The lists are in the order in which things happened.
 */
export interface Effects {
  /** The requests that this command answered: its own, and those of waiters that got their lock or left their queue. */
  readonly answers: readonly {
    readonly session: number;
    readonly sequence: number;
    readonly answer: Answer;
  }[];
  /**
   * False if the command changed nothing: for example a repeated request, a session that had already ended, or an
   * expire whose grants had already ended.
   */
  readonly executed: boolean;
  /** The session that the command opened. A repeated open executes nothing, but returns the same session here. */
  readonly opened: { readonly nonce: string; readonly session: number } | null;
  /** 'too-many-sessions', 'too-many-leases' or 'malformed' if an open was refused, otherwise 'none'. */
  readonly openRefused: Reason;
  /** Includes re-entries: the same token with a greater depth. */
  readonly granted: readonly Grant[];
  readonly ended: readonly (Holder & {
    readonly lock: string;
    readonly token: number;
    readonly cause: GrantEnd;
  })[];
  readonly queued: readonly Waiter[];
  /** Every waiter that left a queue, with or without a grant. */
  readonly unqueued: readonly Waiter[];
  readonly endedSessions: readonly number[];
  /** The names of the leases whose grants have ended. */
  readonly endedLeases: readonly string[];
  readonly files: readonly FileEffect[];
  /** Names of logs that were created, deleted or trimmed, or got a record. */
  readonly changedLogs: readonly string[];
  readonly kvChanges: readonly KvChange[];
  /** The tokens to which the command bound keys. */
  readonly bound: readonly number[];
  /**
   * True if an append or a write to a key was refused because its token is not current. The client was late, or the
   * token stolen.
   */
  readonly refusedLate: boolean;
}

export type GrantEnd = 'released' | 'expired' | 'forced' | 'session-ended';
