/**
 * The state machine's complete state as plain data, as stored in a snapshot. wire/snapshot-codec.ts defines the
 * encoding.
 *
 * Every collection has a fixed order: sessions, requests and waiters by number, grants by token, the rest by name.
 * Replicas that have applied the same entries therefore have byte-identical images.
 */

import { BYTES_PER_WEIGHT, type Listing } from '../base/steps.ts';
import type {
  Grant,
  KvChange,
  LogInfo,
  OperationResult,
  Retention,
  SessionProfile,
  Waiter,
} from './commands.ts';
import type { StoredRequest } from './requests.ts';

export interface SessionImage {
  readonly session: number;
  readonly nonce: string;
  readonly profile: SessionProfile;
  /** The start of the session's request window, or null if the session has a request table. */
  readonly answeredBelow: number | null;
  /** Sorted by slot in a table, by sequence number in a window. */
  readonly requests: readonly StoredRequest[];
}

export interface LockImage {
  readonly lock: string;
  /** In the order of their tokens. */
  readonly grants: readonly Omit<Grant, 'lock'>[];
  /** The queue, in the order of arrival. `place` is the index of the entry that queued the waiter. */
  readonly waiters: readonly (Omit<Waiter, 'lock'> & { readonly place: number })[];
}

export interface KvEntryImage {
  readonly key: string;
  readonly value: string;
  readonly revision: number;
}

/** An ephemeral key, which is deleted when the grant with this token ends. */
export interface EphemeralKeyImage {
  readonly key: string;
  readonly token: number;
}

/** A checkpoint of a log's growth: all records below `before` existed at `timeMs`. */
export interface AgeMark {
  readonly before: number;
  readonly timeMs: number;
}

/** A log's retention limits and age marks. `newest` is the mark of its last append. */
export interface RetentionImage {
  readonly log: string;
  readonly keep: Retention;
  readonly newest: AgeMark;
  readonly marks: readonly AgeMark[];
}

/** The records of a log from the offset `from` up to the next span, and the bounds of their times (record-times.ts). */
export interface TimeSpan {
  readonly from: number;
  readonly minMs: number;
  readonly maxMs: number;
  /** True if no record has an earlier time than the one before it. */
  readonly isSorted: boolean;
  /** Pairs of times in ascending order. No record has a time between the two of a pair, which are themselves excluded. */
  readonly holes?: readonly number[];
}

export interface WritersTimes {
  /** The time of the last record. */
  readonly lastMs: number;
  /** The latest time that a record before the first span may have. */
  readonly earlierMs: number;
}

export interface RecordTimesImage {
  readonly log: string;
  readonly spans: readonly TimeSpan[];
  /** Present once the log has had a record with a writer's time, which needs cluster version 7. */
  readonly writers?: WritersTimes;
}

/** A log's trimmed and untimed records have times up to `latestMs`, and had arrived by the cluster time `timeMs`. */
export interface TimeBoundImage {
  readonly log: string;
  readonly latestMs: number;
  readonly timeMs: number;
}

/** The cached result for an idempotency key, and the time of its log entry. */
export interface CachedResultImage {
  readonly key: string;
  readonly digest: string;
  readonly answer: OperationResult;
  readonly timeMs: number;
}

/** A client id, the time of its last use, and the responses in its window by sequence number. */
export interface ClientIdImage {
  readonly clientId: number;
  readonly sender: number;
  readonly usedAtMs: number;
  readonly responses: readonly {
    readonly sequence: number;
    readonly digest: string;
    readonly answer: OperationResult;
  }[];
}

/** A key that expires at `atMs` in cluster time, unless it changes after `revision`. */
export interface KeyExpiryImage {
  readonly key: string;
  readonly revision: number;
  readonly atMs: number;
}

export interface MachineImage {
  /** The index of the last command that was applied; 0 if there was none. */
  readonly index: number;
  readonly nextSession: number;
  readonly nextToken: number;
  readonly nextLog: number;
  readonly revision: number;
  readonly sessions: readonly SessionImage[];
  readonly locks: readonly LockImage[];
  readonly logs: readonly LogInfo[];
  readonly entries: readonly KvEntryImage[];
  /** The most recent key changes, without gaps, up to `revision`. */
  readonly changes: readonly KvChange[];
  /** The retention state of the logs that have limits, sorted by log name. */
  readonly keeps: readonly RetentionImage[];
  /** Sorted by key. */
  readonly ephemeralKeys: readonly EphemeralKeyImage[];
  /** The cluster time (total time with a leader), as of the last entry that carried it. */
  readonly timeMs: number;
  /** In insertion order. */
  readonly cachedResults: readonly CachedResultImage[];
  /** Sorted from the least to the most recently used. */
  readonly clientIds: readonly ClientIdImage[];
  /** Sorted by expiry time, then by key. */
  readonly keyExpiries: readonly KeyExpiryImage[];
  /** The logs that have records with a time, sorted by name. */
  readonly recordTimes: readonly RecordTimesImage[];
  /** Sorted by log name. */
  readonly timeBounds: readonly TimeBoundImage[];
}

/** An image whose largest tables are read from the machine on demand. It is valid until the machine changes. */
export interface MachineView extends Omit<MachineImage, 'sessions' | 'locks' | 'keyExpiries'> {
  readonly sessions: Listing<SessionImage>;
  readonly locks: Listing<LockImage>;
  readonly keyExpiries: Listing<KeyExpiryImage>;
}

/** The relative cost of variable-size items, for incremental work (base/steps.ts). */
export const WEIGHTS = {
  session: ({ requests }: SessionImage): number => 1 + requests.length,
  lock: ({ grants, waiters }: LockImage): number => 1 + grants.length + waiters.length,
  value: ({ value }: Pick<KvChange, 'value'>): number => 1 + (value?.length ?? 0) / BYTES_PER_WEIGHT,
} as const;
