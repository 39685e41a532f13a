/**
 * The `--lock`, `--token` and `--idempotency-key` flags of write commands, and their defaults inside `bramble lock … --
 * CMD`.
 */

import { CODES } from '../core/base/codes.ts';
import { RefusedError } from '../core/base/errors.ts';
import type { Client, OnceOptions, WriteOptions } from '../core/index.ts';
import type { Context, Flag } from '../host/parsing/command.ts';
import { wrongUsage } from '../host/process/exit.ts';
import { enclosingLocks } from '../service-manager/job/job-environment.ts';

export const FENCE_FLAGS: readonly Flag[] = [
  { name: 'lock', type: 'text', placeholder: 'NAME', help: 'write only while holding this lock' },
  {
    name: 'token',
    type: 'integer',
    placeholder: 'N',
    help: 'the lock’s fencing token, if you already hold the lock',
  },
];

export const IDEMPOTENCY_KEY_FLAG: Flag = {
  name: 'idempotency-key',
  type: 'text',
  placeholder: 'KEY',
  help: 'makes retries safe: if any client repeats the request with the same KEY within ten minutes, it is applied only once and returns the original result',
};

/** Returns the client option for --idempotency-key. */
export function idempotencyOptions({ settings }: Pick<Context, 'settings'>): OnceOptions {
  const idempotencyKey = settings.text('idempotency-key');
  return idempotencyKey === null ? {} : { idempotencyKey };
}

export const FENCE_HELP =
  'With --lock, the command acquires the lock, writes, and releases it. With --token as well, it writes under a lock that you already hold. Inside bramble lock … -- CMD, both default to that lock; if locks are nested, the innermost applies unless --lock names another.';

export interface FenceArguments {
  readonly lock: string;
  /** Null if the command has to acquire the lock. */
  readonly token: number | null;
}

/**
 * Returns the lock and fencing token for a write. BRAMBLE_TOKEN applies only to BRAMBLE_LOCK. If --lock names an
 * enclosing lock, that lock's token is used. Any other lock must be acquired first.
 */
export function readFence({
  settings,
  environment,
}: Pick<Context, 'settings' | 'environment'>): FenceArguments | null {
  const lock = settings.text('lock');
  let token = settings.number('token');
  if (settings.source('lock') === 'flag' && settings.source('token') === 'environment') {
    const enclosingToken = enclosingLocks(environment).get(lock as string);
    token = enclosingToken === undefined ? null : Number(enclosingToken);
  }
  if (lock === null && token !== null) {
    throw wrongUsage(`--token ${token} needs --lock NAME, the lock that issued it`);
  }
  if (token === 0) throw wrongUsage('--token must be at least 1');
  return lock === null ? null : { lock, token };
}

/**
 * Calls `write` with the given lock and token, or with nothing if `fence` is null. If there is no token, the lock is
 * acquired before the write and released after it.
 */
export async function withFence<T>(
  context: Context,
  client: Client,
  fence: FenceArguments | null,
  write: (options: WriteOptions) => Promise<T>,
): Promise<T> {
  const idempotency = idempotencyOptions(context);
  if (fence === null) return write(idempotency);
  if (fence.token !== null) {
    const token = { lock: fence.lock, token: fence.token };
    return write({ ...idempotency, token }).catch((error: unknown) =>
      retryWithoutInheritedToken(context, error, () => write(idempotency)),
    );
  }
  const lock = await client.lock(fence.lock);
  try {
    return await write({ ...idempotency, lock });
  } finally {
    // A failed release does not affect the write's result. The lock then expires with its lease.
    const released = lock.held ? lock.release({ durable: true }) : lock[Symbol.asyncDispose]();
    await released.catch((error: Error) =>
      context.output.message(`The lock was not released: ${error.message}`),
    );
  }
}

/**
 * Like `withFence`, for a change that cannot carry a fencing token. The token, which may be a shared one, is checked
 * just before.
 */
export function withCheckedFence<T>(
  context: Context,
  client: Client,
  fence: FenceArguments | null,
  change: () => Promise<T>,
): Promise<T> {
  return withFence(context, client, fence, async ({ token }) => {
    if (token === undefined) return change();
    const lock = await client.locks.find(token.lock);
    if (lock?.grants.some((grant) => grant.token === token.token)) return change();
    const message = `The fencing token ${token.token} of lock "${token.lock}" is not current, so nothing was changed`;
    throw new RefusedError(message, CODES.notHolder, 'token-not-current');
  });
}

/**
 * Handles the refusal of a token inherited from the environment. Retries the write without the token if that may
 * succeed; otherwise rethrows `error`.
 */
async function retryWithoutInheritedToken<T>(
  { settings, output }: Context,
  error: unknown,
  write: () => Promise<T>,
): Promise<T> {
  if (!(error instanceof RefusedError) || settings.source('token') !== 'environment') throw error;
  if (error.reason === 'token-not-current') {
    // For example, a deployment starts a service while holding a lock, and the service keeps that environment after the
    // release.
    output.message(
      'BRAMBLE_TOKEN and BRAMBLE_LOCK were inherited from an enclosing bramble lock. Unset them in processes that outlive that lock or write to another cluster',
    );
  }
  const isExplicit = settings.source('lock') === 'flag' || settings.switch('bound');
  // CMD runs under a shared lock, whose token does not permit writes.
  if (isExplicit || error.reason !== 'token-is-shared') throw error;
  // Keys and unguarded logs need no token. For a guarded log, the first error is more informative.
  return write().catch((retryError: unknown) => {
    throw retryError instanceof RefusedError && retryError.reason === 'token-required' ? error : retryError;
  });
}
