/**
 * The `--lock`, `--token` and `--idempotency-key` flags of write commands, and their defaults inside `bramble lock … --
 * CMD`.
 */

import { RefusedError } from '../core/base/errors.ts';
import { OuterTokenError } from '../core/client/session/outer-token-error.ts';
import type { Client, OnceOptions, WriteOptions } from '../core/index.ts';
import type { Context, Flag } from '../host/parsing/command.ts';
import { wrongUsage } from '../host/process/exit.ts';
import {
  INHERITED_TOKEN_HINT,
  inheritedTokens,
  sortInheritedTokens,
} from '../service-manager/job/inherited-tokens.ts';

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
  'With --lock, the command acquires the lock, writes, and releases it. With --token as well, it writes under a lock that you already hold. Inside bramble lock … -- CMD, both default to that lock; if locks are nested, the innermost applies unless --lock names another. In any case, the write is refused once an enclosing lock is lost.';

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
    token = inheritedTokens(environment).findLast((each) => each.lock === lock)?.token ?? null;
  }
  if (lock === null && token !== null) {
    throw wrongUsage(`--token ${token} needs --lock NAME, the lock that issued it`);
  }
  if (token === 0) throw wrongUsage('--token must be at least 1');
  return lock === null ? null : { lock, token };
}

/**
 * Makes the client's writes depend on the inherited tokens of its cluster. Returns `fence`, but without a token that
 * belongs to another cluster.
 */
export async function inheritTokens(
  context: Context,
  client: Client,
  fence: FenceArguments | null,
): Promise<FenceArguments | null> {
  const { own, foreign } = await sortInheritedTokens(context, client);
  // A script that has acquired its lock again passes the new token.
  client.outerTokens.require(
    own.filter(({ lock }) => lock !== fence?.lock || fence.token === null || isInherited(context)),
  );
  if (fence === null || !isInherited(context) || !foreign.some(({ lock }) => lock === fence.lock))
    return fence;
  // The chain may also have this cluster's lock of that name.
  const token = own.find(({ lock }) => lock === fence.lock)?.token ?? null;
  return token !== null || context.settings.source('lock') === 'flag' ? { lock: fence.lock, token } : null;
}

const isInherited = ({ settings }: Context): boolean => settings.source('token') === 'environment';

/**
 * Calls `write` with the given lock and token, or with nothing if `given` is null. If there is no token, the lock is
 * acquired before the write and released after it. The write also depends on the inherited tokens.
 */
export async function withFence<T>(
  context: Context,
  client: Client,
  given: FenceArguments | null,
  write: (options: WriteOptions) => Promise<T>,
): Promise<T> {
  const fence = await inheritTokens(context, client, given);
  return writeUnder(context, client, fence, write).catch((error: unknown) => {
    const isStale = error instanceof RefusedError && error.reason === 'token-not-current';
    // For example, a deployment starts a service while holding a lock, and the service keeps that environment after the
    // release.
    if (
      isStale &&
      inheritedTokens(context.environment).length > 0 &&
      (error instanceof OuterTokenError || isInherited(context))
    )
      context.output.message(INHERITED_TOKEN_HINT);
    throw error;
  });
}

async function writeUnder<T>(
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
 * Like `withFence`, for a change that takes no fencing token, such as a recipe's, which writes under a lock of its own. The
 * token, which may be a shared one, becomes an outer token.
 */
export function withCheckedFence<T>(
  context: Context,
  client: Client,
  fence: FenceArguments | null,
  change: () => Promise<T>,
): Promise<T> {
  return withFence(
    context,
    client,
    fence,
    ({ lock, token = lock && { lock: lock.name, token: lock.token } }) => {
      const { outerTokens } = client;
      if (token !== undefined)
        outerTokens.require([...outerTokens.tokens.filter((each) => each.lock !== token.lock), token]);
      return change();
    },
  );
}

/**
 * Handles the refusal of a token inherited from the environment. Retries the write without the token if that may
 * succeed; otherwise rethrows `error`.
 */
async function retryWithoutInheritedToken<T>(
  { settings }: Context,
  error: unknown,
  write: () => Promise<T>,
): Promise<T> {
  if (!(error instanceof RefusedError) || settings.source('token') !== 'environment') throw error;
  const isExplicit = settings.source('lock') === 'flag' || settings.switch('bound');
  // CMD runs under a shared lock, whose token does not permit writes.
  if (isExplicit || error.reason !== 'token-is-shared') throw error;
  // Keys and unguarded logs need no token. For a guarded log, the first error is more informative.
  return write().catch((retryError: unknown) => {
    throw retryError instanceof RefusedError && retryError.reason === 'token-required' ? error : retryError;
  });
}
