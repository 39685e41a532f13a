/** The options of the client's API calls. schemas.ts validates their names at run time. */

import type { RefusedError, UnreachableError } from '../../base/errors.ts';
import type { Fence, LockMode } from '../../state-machine/commands.ts';
import type { LockHandle } from './lock-handle.ts';
import type { TimeOptions } from './verbs.ts';

export type { PutOptions, ReplaceOptions, RevisionOptions, TimeOptions, Write } from './verbs.ts';

/** The options of `client.lock`. */
export interface LockOptions {
  /** 'shared' or 'exclusive'; 'exclusive' by default. */
  readonly mode?: LockMode | undefined;
  /** True is the same as mode 'shared'. */
  readonly shared?: boolean | undefined;
  /**
   * Uses the lock as a semaphore with at most this many holders, from 1 to 1,000. If clients disagree, the smallest
   * value among the holders and the requester applies. A client without `slots` requests an exclusive lock.
   *
   * Each holder has its own fencing token, with which it can write to keys and to logs without a guard.
   */
  readonly slots?: number | undefined;
  /**
   * The lease's TTL in milliseconds; 2,000 by default. The servers raise a TTL that is too short to survive a failover.
   */
  readonly ttlMs?: number | undefined;
  /**
   * How long to wait for the lock, in milliseconds; unlimited by default. Once a server has queued the request, the
   * wait continues through outages.
   *
   * If no server accepts the request, the call fails after `waitMs`, but no sooner than two seconds and no later than
   * the client's `timeoutMs`.
   */
  readonly waitMs?: number | undefined;
  /** If true, the call fails at once when the lock is held. */
  readonly try?: boolean | undefined;
  /** Cancels the wait; the call rejects with the signal's reason. It has no effect once the lock is held. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Called once, when a server reports that the request is pending: queued behind a holder, or slow to commit. It is not
   * awaited, and its error is an unhandled rejection.
   */
  readonly onQueued?: (() => void) | undefined;
  /** If false, the client does not renew the lease, and the lock is lost when it expires. True by default. */
  readonly autoRenew?: boolean | undefined;
  /** The holder's name in lock listings, instead of the client's name. */
  readonly holder?: string | undefined;
}

/** Names the holder of a lease. */
export interface HolderOptions {
  /** The holder's name, as shown in lock listings. Defaults to the name of the client that acquired the lease. */
  readonly holder?: string | undefined;
}

/** The options of `leases.renew`. */
export interface RenewOptions extends HolderOptions {
  /**
   * The expected fencing token. If the lease has a different token or is still waiting, the call fails with
   * `lease-ended`.
   */
  readonly token?: number | undefined;
}

/** The options of `leases.acquire`. */
export interface LeaseOptions extends HolderOptions {
  /**
   * The lease's id: a secret of 32 hexadecimal digits, random by default. A retry with the same id, from any client,
   * joins the same wait or gets the same grant, with the TTL of the first call. After the lease has ended, a retry
   * acquires the lock again with a new token.
   */
  readonly lease?: string | undefined;
  /**
   * If true, the call fails with `lease-ended` if this id has already held and lost a lock; the error's `cause` then
   * has the reason `lease-used`. The servers remember the last 10,000 such ids until they restart.
   */
  readonly once?: boolean | undefined;
  /** How long the lease lasts without a renewal, in milliseconds; 2,000 by default, and 1,600 at least. */
  readonly ttlMs?: number | undefined;
  /** If true, acquires the lock in shared mode. */
  readonly shared?: boolean | undefined;
  /** Uses the lock as a semaphore with this many holders; see `LockOptions.slots`. */
  readonly slots?: number | undefined;
  /** How long this call waits for the lock, in milliseconds; 10,000 by default. */
  readonly waitMs?: number | undefined;
  /**
   * Aborts the call, which rejects with the signal's reason. If `lease` is set, the lease stays in the lock's queue.
   */
  readonly signal?: AbortSignal | undefined;
}

/** Makes a write conditional on holding a lock. Set at most one of the two options. */
export interface FenceOptions {
  /** A lock that this client holds. */
  readonly lock?: LockHandle | undefined;
  /** The name and fencing token of a lock that another client or a lease holds. */
  readonly token?: Fence | undefined;
}

/** The options of every write. */
export interface WriteOptions extends FenceOptions, OnceOptions {}

/** The options of `client.append`. */
export interface AppendOptions extends WriteOptions, TimeOptions {}

/** Identifies on whose behalf a write is made. */
export interface SenderOptions {
  /**
   * The originator of the write, for a proxy such as the gateway. When the tables of idempotency keys and client ids
   * are nearly full, each sender is limited to its share. A client id works only for the sender that obtained it.
   * Defaults to this client.
   */
  readonly sender?: string | undefined;
}

/** Makes a write idempotent, so that any client can retry it safely. */
export interface OnceOptions extends SenderOptions {
  /**
   * 1 to 255 printable ASCII characters, unique for each request. If the cluster has executed a request with the same
   * key and content in the last ten minutes, from any client, the call returns the cached result.
   *
   * After an UnknownOutcomeError, retry with the same key. After a definite refusal use a new key, because the refusal
   * is cached too.
   */
  readonly idempotencyKey?: string | undefined;
  /**
   * An id from `newClientId`. With `sequence` it replaces `idempotencyKey`, and uses constant memory on the servers.
   */
  readonly clientId?: string | undefined;
  /**
   * The sequence number of this write under `clientId`, starting at 1. A retry gets the cached result while its number
   * is within the 8 that end at the highest one used. An older number fails with `sequence-too-old`, and an expired id
   * with `client-id-unknown`. In both cases the write is not executed, and the outcome of an earlier call stays
   * unknown.
   */
  readonly sequence?: number | undefined;
}

/** The options of `kv.snapshot` and `kv.list`. */
export interface SnapshotOptions {
  /** If true, any server may respond from its local state, which may be out of date. */
  readonly stale?: boolean | undefined;
  /** Aborts the call, which rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Called after each page with the length of the keys and values read so far. If it throws, the call rejects with that
   * error.
   */
  readonly onProgress?: ((characters: number) => void) | undefined;
}

/** The options of `kv.watch`. */
export interface WatchOptions {
  /** If true, a watch without `since` first yields the existing entries, in revision order. */
  readonly initial?: boolean | undefined;
  /**
   * If true, yields a changed key's current value, and skips the values that were replaced while the caller was busy.
   * Each change costs a read. Revisions of different keys may be out of order, so resume with `initial` and `keys`,
   * not `since`.
   */
  readonly latest?: boolean | undefined;
  /**
   * Starts after the `cursor` of a change or a snapshot. If the servers have compacted it, or a recreated or restored
   * cluster responds, the watch cannot know which of the caller's keys were deleted. It then fails with
   * `history-trimmed`, unless `keys` or `onGap` is set. A revision also works, but does not reveal a recreated cluster.
   */
  readonly since?: number | string | undefined;
  /**
   * The keys that the caller has cached, such as a map's `keys()`. After compaction or a restore, the watch yields the
   * deletions of these keys and the latest change of each other key. Without `since`, it begins with the deletions of
   * those that no longer exist, at revision 0.
   */
  readonly keys?: Iterable<string> | undefined;
  /** Aborts the iteration, which rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Called once per outage, when no server responds within the timeout after a long poll of up to 10 s. The watch
   * resumes after the outage. Without
   * this callback, it rejects with the UnreachableError. It also does if its first listing exceeds a `timeoutMs` that
   * was passed to `connect`.
   */
  readonly onOutage?: ((error: UnreachableError) => void) | undefined;
  /**
   * With `since` but without `keys`: awaited if the watch may have missed deletions, after compaction or a restore.
   * Discard your copy in it, because the watch then yields all current keys.
   */
  readonly onGap?: (() => void) | undefined;
}

/**
 * Where to start reading: an offset in the log that currently has the name, or a `cursor`, which also identifies the
 * log's incarnation.
 */
export type From = number | string;

/**
 * Limits a read to the records with `since` ≤ time < `until`. They are returned in the order of their offsets, which may
 * have gaps. Each bound is a Date, or milliseconds since 1970; a number that can only be seconds is refused.
 */
export interface PeriodOptions {
  /**
   * The earliest time. If trimmed or untimed records may be in the period, the read fails with `trimmed-away`, and
   * names the time from which the log is complete; see `onGap`.
   */
  readonly since?: Date | number | undefined;
  /** The first time that is excluded. With `follow`, the iteration ends once this machine's clock has passed it. */
  readonly until?: Date | number | undefined;
}

/** The options of `client.read`. */
export interface ReadOptions extends PeriodOptions {
  /** The first offset to read, or a `cursor`. Defaults to the oldest retained record. */
  readonly from?: From | undefined;
  /**
   * If true, reads in descending order: from the log's end, from the offset `from`, or from the record before the cursor
   * `from`. The read ends at the oldest record that is still retained.
   */
  readonly reverse?: boolean | undefined;
  /** Reads the last `last` records of the log, or of the period. Cannot be combined with `from`. */
  readonly last?: number | undefined;
  /**
   * The maximum number of records to return. Without it, the read returns all, or fails with `bad-size` if they exceed
   * 128 MiB, counting 128 bytes more for each record.
   */
  readonly limit?: number | undefined;
  /** If true, any server may respond from its local state, which may be out of date. */
  readonly stale?: boolean | undefined;
  /** Awaited with the error if the read would fail with `trimmed-away` or `records-lost`. It then continues after the gap. */
  readonly onGap?: ((error: RefusedError) => void) | undefined;
}

/** The options of `client.tail`. */
export interface TailOptions extends PeriodOptions {
  /** The first offset to read, or a `cursor`. Defaults to the oldest retained record. */
  readonly from?: From | undefined;
  /** As for `client.read`. Cannot be combined with `follow`. */
  readonly reverse?: boolean | undefined;
  /**
   * Starts with the last `last` records of the log, or of the period. With 0 and `follow`, yields only new records. Cannot
   * be combined with `from`.
   */
  readonly last?: number | undefined;
  /** Ends the iteration after this many records. */
  readonly limit?: number | undefined;
  /** If true, any server may respond from its local state, which may be out of date. */
  readonly stale?: boolean | undefined;
  /** Aborts the iteration, which rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /** If true, the iteration waits for new records at the end of the log. By default it ends there. */
  readonly follow?: boolean | undefined;
  /** As for `client.read`. A follower that falls behind the log's retention may meet several gaps. */
  readonly onGap?: ((error: RefusedError) => void) | undefined;
  /**
   * Called before the first record, or in reverse after the last, if a read by time skips `count` records that have no time and may be in its period.
   * Without this callback, they are a gap if the read has `since`, and otherwise the client emits a warning.
   */
  readonly onUntimed?: ((count: number) => void) | undefined;
  /**
   * With `follow`: called once per outage, when no server responds within the timeout. The iteration resumes after the
   * outage. Without this callback, it rejects with the UnreachableError. It also does if its first read exceeds a
   * `timeoutMs` that was passed to `connect`.
   */
  readonly onOutage?: ((error: UnreachableError) => void) | undefined;
}

/** The options of `logs.list`. */
export interface ListOptions {
  /** If true, any server may respond from its local state, which may be out of date. */
  readonly stale?: boolean | undefined;
}

/** The options of `logs.list`. */
export interface ListLogsOptions extends ListOptions {
  /** Lists only the log of this name, or nothing if there is none. */
  readonly name?: string | undefined;
  /** If true, adds `firstTime` and `lastTime`. The server may have to read each log's index for that. */
  readonly times?: boolean | undefined;
}

/** The retention policy of a log. */
export interface KeepOptions {
  /**
   * The maximum total size of the records. When the log exceeds it, the servers delete its older half, within a second
   * after a burst. The newest record is always retained.
   */
  readonly bytes?: number | undefined;
  /**
   * The maximum age of a record in milliseconds. The servers delete a record when its age is between `ageMs` and 1.25
   * times that. Records age only while the cluster has a leader.
   */
  readonly ageMs?: number | undefined;
}

/** A change of a log's retention, with at least one limit. An omitted limit stays, and null removes it. */
export interface RetentionChange {
  /** As in {@link KeepOptions}. */
  readonly bytes?: number | null | undefined;
  /** As in {@link KeepOptions}. */
  readonly ageMs?: number | null | undefined;
}

/** The options of `logs.create`. */
export interface CreateLogOptions extends OnceOptions {
  /** The retention policy. By default the log retains everything. */
  readonly keep?: KeepOptions | undefined;
  /** The name of a lock. The log then accepts appends only with the fencing token of that lock's exclusive holder. */
  readonly guard?: string | undefined;
}

/** The options of `client.status`. */
export interface StatusOptions {
  /** If true, the client also queries the members that the seed servers report, so one address is enough to see all. */
  readonly everyMember?: boolean | undefined;
}
