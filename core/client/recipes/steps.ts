/** The steps that the recipes share: retries, writes that survive an unknown outcome, and scoped locks. */

import { CODES, type Reason } from '../../base/codes.ts';
import { RefusedError, UnavailableError, UnknownOutcomeError } from '../../base/errors.ts';
import { type Clock, sleep } from '../../base/ports.ts';
import type { LockInfo } from '../../wire/client-messages.ts';
import { whenAborted } from '../callbacks.ts';
import type { ListedLog, ReadResult } from '../data/append-log.ts';
import type { KeyValues } from '../data/kv.ts';
import type { LogRecord } from '../data/log-record.ts';
import type { LockHandle } from '../options/lock-handle.ts';
import type {
  ListOptions,
  LockOptions,
  ReadOptions,
  TailOptions,
  Write,
  WriteOptions,
} from '../options/types.ts';
import { afterDoubt } from '../request/indefinite-errors.ts';
import { RETRY_DELAY_MS } from '../request/retry.ts';

/** How long a write is retried. The limit matters if locks still work but writes fail, as with full disks. */
const WRITE_RETRY_TIMEOUT_MS = 60_000;

/** The calls of the client on which the recipes are built. */
export interface Primitives {
  readonly clock: Clock;
  readonly kv: KeyValues;
  readonly logs: {
    list(options?: ListOptions): Promise<ListedLog[]>;
    create(log: string): Promise<unknown>;
    delete(log: string, options?: WriteOptions): Promise<void>;
    trim(log: string, before: number, options?: WriteOptions): Promise<void>;
  };
  readonly locks: { find(name: string): Promise<LockInfo | null> };
  lock(name: string, options?: LockOptions): Promise<LockHandle>;
  write(writes: readonly Write[], options?: WriteOptions): Promise<{ readonly results: readonly number[] }>;
  read(log: string, options?: ReadOptions): Promise<ReadResult>;
  tail(log: string, options?: TailOptions): AsyncGenerator<LogRecord, void, undefined>;
}

export function isRetryable(error: unknown): error is UnavailableError | UnknownOutcomeError {
  return error instanceof UnavailableError || error instanceof UnknownOutcomeError;
}

/** Returns a controller that is also aborted by any of `signals`. Call `unlink` when it is no longer needed. */
export function linkedController(...signals: readonly (AbortSignal | undefined)[]): {
  readonly controller: AbortController;
  readonly unlink: () => void;
} {
  const controller = new AbortController();
  const unsubscribers = signals.flatMap((signal) => {
    if (signal?.aborted) controller.abort(signal.reason);
    return signal ? [whenAborted(signal, () => controller.abort(signal.reason))] : [];
  });
  const unlink = (): void => {
    for (const unsubscribe of unsubscribers) unsubscribe();
  };
  return { controller, unlink };
}

/** Releases a lock whose writes were all fenced or conditional, so that a failed release affects no result. */
export function releaseQuietly(lock: LockHandle): Promise<void> {
  return lock.release().catch(() => {});
}

/** Runs `use` under the lock of a job or consumer, or fails with `lock-is-held` if that is running. */
export async function withTryLock(
  client: Primitives,
  name: string,
  action: string,
  use: (lock: LockHandle) => Promise<unknown>,
): Promise<void> {
  let lock: LockHandle | null = null;
  try {
    lock = await client.lock(name, { try: true });
    await use(lock);
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    const { reason } = error;
    if (reason === 'lock-is-held')
      throw new RefusedError(`${action}: it is running, and holds lock "${name}"`, CODES.notHolder, reason);
    throw reason === 'no-such-key'
      ? new RefusedError(`${action}: it does not exist`, CODES.notFound, reason)
      : error;
  } finally {
    if (lock !== null) await releaseQuietly(lock);
  }
}

export interface WriteContext {
  /** Begins the error for a full table, such as `Cannot run job "backup"`. */
  readonly action: string;
  readonly lock?: LockHandle;
  readonly signal?: AbortSignal | undefined;
}

const FULL_TABLES: Partial<Record<Reason, string>> = {
  'too-many-keys': 'it needs a new key, but the cluster has the maximum number of keys',
  'values-full': 'it needs to store a value, but the total size of all values is at its limit',
};

/** The transaction's own error names an operation that the user of a recipe has never seen. */
export function explainFullTable(error: unknown, action: string): unknown {
  if (!(error instanceof RefusedError) || error.code === null || !(error.reason in FULL_TABLES)) return error;
  const message = `${action}: ${FULL_TABLES[error.reason]}; delete keys that you no longer need (bramble kv delete --prefix)`;
  return Object.assign(new RefusedError(message, error.code, error.reason), { cause: error });
}

/**
 * Commits a transaction, retrying through outages, and returns the revision of its first write.
 *
 * The transaction must be safe to repeat: either `first` has `ifRevision` and a value that no other write has, or all
 * writes are idempotent.
 */
export async function writeWithRetry(
  client: Primitives,
  [first, ...rest]: readonly [Extract<Write, { put: string }>, ...Write[]],
  { action, lock, signal }: WriteContext,
): Promise<number> {
  const deadline = client.clock.now() + WRITE_RETRY_TIMEOUT_MS;
  for (let isIndefinite = false; ; await sleep(client.clock, RETRY_DELAY_MS)) {
    try {
      return (await client.write([first, ...rest], { lock })).results[0] as number;
    } catch (error) {
      isIndefinite ||= error instanceof UnknownOutcomeError;
      if (isRetryable(error) && client.clock.now() < deadline && !signal?.aborted) continue;
      if (!isIndefinite) throw explainFullTable(error, action);
      const entry = await client.kv.get(first.put).catch(() => null);
      if (entry?.value === first.value) return entry.revision;
      throw afterDoubt(error);
    }
  }
}
