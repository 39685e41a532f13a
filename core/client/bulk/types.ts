/** The options and results of `client.appendAll`. */

import type { Fence } from '../../state-machine/commands.ts';
import type { LockHandle } from '../options/lock-handle.ts';

/** A record for `client.appendAll`, with its time. A `LogRecord` is one too, so a copy of a log keeps its times. */
export interface NewRecord {
  /** The record's content. */
  readonly data: string | Uint8Array;
  /** As in {@link TimeOptions}. Null is the same as none. */
  readonly time?: Date | number | null | undefined;
}

/** The records for `client.appendAll`, in order. A string is stored as UTF-8. */
export type RecordSource =
  Iterable<string | Uint8Array | NewRecord> | AsyncIterable<string | Uint8Array | NewRecord>;

/** The options of `client.appendAll`. */
export interface AppendAllOptions {
  /**
   * A lock that this client holds, or the name of a lock that the call acquires and holds until its end. If the call
   * loses a lock that it acquired, it acquires it again, and fails with a LockLostError only if another client has
   * appended in between.
   */
  readonly lock?: LockHandle | string | undefined;
  /** With a name as `lock`: if true, the call holds the lock only for each batch, so that writers can take turns. */
  readonly lockPerBatch?: boolean | undefined;
  /** The name and fencing token of a lock that another client or a lease holds. */
  readonly token?: Fence | undefined;
  /**
   * Makes the call resumable. A call with the same key and log skips the records that are already appended, for ten
   * minutes after this one has succeeded, or for 30 days after it has failed. It fails with `key-of-another-request`
   * unless its input begins with those. After ten minutes, input with another first record starts afresh.
   */
  readonly idempotencyKey?: string | undefined;
  /**
   * If true, a record without a time that has waited for more than a second gets the time at which the call took it from
   * the iterable, by the leader's clock. Below cluster version 7, this has no effect.
   */
  readonly backdate?: boolean | undefined;
  /**
   * Below cluster version 7, the call fails at the first record with a time. With this callback, it calls it once instead,
   * and the records get the time of their append.
   */
  readonly onTimesDropped?: (() => void) | undefined;
  /** Ends the call, which rejects with the signal's reason. It first waits half a second for the batch in flight. */
  readonly signal?: AbortSignal | undefined;
  /** Called and awaited for each batch that is in the log, in order. If it throws, the call rejects with that error. */
  readonly onBatch?: ((batch: AppendedBatch) => unknown) | undefined;
  /** Called for records whose outcome stays unknown. */
  readonly onDoubt?: ((doubt: RecordsInDoubt) => void) | undefined;
  /** Called once per outage or overload, which the call waits out. If it throws, the call rejects with that error. */
  readonly onOutage?: ((error: Error) => void) | undefined;
}

/** Consecutive records of the input of `client.appendAll` that are in the log. */
export interface AppendedBatch {
  /** The position of the first one in the input, from 0. */
  readonly index: number;
  /** How many there are. */
  readonly count: number;
  /** The offset of the first one; the others follow it. Null if they were skipped because of `idempotencyKey`. */
  readonly offset: number | null;
}

/** Consecutive records of the input of `client.appendAll` that were sent, but never confirmed. */
export interface RecordsInDoubt {
  /** The position of the first one in the input, from 0. */
  readonly index: number;
  /** How many there are. */
  readonly count: number;
  /**
   * True if the servers had forgotten their outcome and the call has appended them again, so that the log may have them
   * twice. False if the call is about to reject, and the log has all of them or none.
   */
  readonly isResent: boolean;
}

/** The result of `client.appendAll`. */
export interface AppendAllResult {
  /** How many records this call has appended. */
  readonly appended: number;
  /** How many records it has skipped because of `idempotencyKey`. */
  readonly skipped: number;
  /** How many of the appended records may be in the log twice. `onDoubt` names them. */
  readonly resent: number;
}
