/** `--lock`, `--token` and `--idempotency-key` of commands that write, and their values inside `bramble lock … -- CMD`. */

import { RefusedError } from '../../base/errors.ts';
import type { Client, OnceOptions, WriteOptions } from '../../index.ts';
import type { Context, Flag } from '../parsing/command.ts';
import { wrongUsage } from '../process/exit.ts';

export const FENCE_FLAGS: readonly Flag[] = [
  { name: 'lock', type: 'text', placeholder: 'NAME', help: 'write only while holding this lock' },
  {
    name: 'token',
    type: 'integer',
    placeholder: 'N',
    help: 'the lock’s fencing token, if you hold the lock already',
  },
];

export const ONCE_FLAG: Flag = {
  name: 'idempotency-key',
  type: 'text',
  placeholder: 'KEY',
  help: 'a name for this request: if any client repeats it with the same KEY within ten minutes, it happens only once, and the first answer is given again',
};

/** Returns the option that --idempotency-key stands for. */
export function onceOptions({ settings }: Pick<Context, 'settings'>): OnceOptions {
  const idempotencyKey = settings.text('idempotency-key');
  return idempotencyKey === null ? {} : { idempotencyKey };
}

export const FENCE_FORM =
  'With --lock, the command takes the lock, writes, and releases it. With --token, too, it writes under a lock that you hold already. Inside bramble lock … -- CMD both come from the environment; if locks are nested, the innermost counts, unless --lock names another.';

export interface GivenFence {
  readonly lock: string;
  /** Null if the command has to acquire the lock. */
  readonly token: number | null;
}

/**
 * Returns the locks under which this command runs, and their tokens, the innermost lock last. BRAMBLE_LOCK names the
 * innermost one; BRAMBLE_OUTER_LOCKS (`a=3,b=4`) has the others.
 */
export function locksAround(environment: Context['environment']): ReadonlyMap<string, string> {
  const { BRAMBLE_LOCK = '', BRAMBLE_TOKEN = '', BRAMBLE_OUTER_LOCKS = '' } = environment;
  const outer = BRAMBLE_OUTER_LOCKS.split(',').map((each) => each.split('=') as [string, string]);
  return new Map([...outer, [BRAMBLE_LOCK, BRAMBLE_TOKEN] as const].filter(([lock]) => lock !== ''));
}

/**
 * Reads which lock the write needs, and its token. BRAMBLE_TOKEN belongs to BRAMBLE_LOCK alone. If --lock names another
 * lock under which this command runs, the token of that lock counts. If it names any other lock, the command has to
 * acquire it.
 */
export function readFence({
  settings,
  environment,
}: Pick<Context, 'settings' | 'environment'>): GivenFence | null {
  const lock = settings.text('lock');
  let token = settings.number('token');
  if (settings.source('lock') === 'flag' && settings.source('token') === 'environment') {
    const around = locksAround(environment).get(lock as string);
    token = around === undefined ? null : Number(around);
  }
  if (lock === null && token !== null) {
    throw wrongUsage(`--token ${token} needs --lock NAME, the lock that it is a token of`);
  }
  if (token === 0) throw wrongUsage('--token must be at least 1');
  return lock === null ? null : { lock, token };
}

/**
 * Calls `write` with the given lock and token, or with nothing if `fence` is null. If there is no token, the lock is
 * acquired before the write and released after it.
 */
export async function underFence<T>(
  context: Context,
  client: Client,
  fence: GivenFence | null,
  write: (options: WriteOptions) => Promise<T>,
): Promise<T> {
  const once = onceOptions(context);
  if (fence === null) return write(once);
  if (fence.token !== null) {
    const token = { lock: fence.lock, token: fence.token };
    return write({ ...once, token }).catch((error: unknown) =>
      withoutInherited(context, error, () => write(once)),
    );
  }
  const lock = await client.lock(fence.lock);
  try {
    return await write({ ...once, lock });
  } finally {
    // A release that fails does not change the result of the write. The lock then ends with its lease.
    const released = lock.held ? lock.release({ durable: true }) : lock[Symbol.asyncDispose]();
    await released.catch((error: Error) =>
      context.output.message(`The lock was not released: ${error.message}`),
    );
  }
}

/**
 * The refusals after which a write is tried without a token that only the environment gave. CMD may run under a shared
 * lock, whose token allows no writes. Or it writes a key, and the servers do not support tokens for keys yet.
 */
const UNASKED = ['token-is-shared', 'version-too-low', 'malformed'];

/**
 * Handles the refusal of a token that the user did not give, but that was in the environment. Repeats the write without
 * the token if that may help; otherwise throws `error`.
 */
async function withoutInherited<T>(
  { settings, output }: Context,
  error: unknown,
  write: () => Promise<T>,
): Promise<T> {
  if (!(error instanceof RefusedError) || settings.source('token') !== 'environment') throw error;
  if (error.reason === 'token-not-current') {
    // For example, a deployment starts a service while it holds a lock. The service keeps that environment after the
    // lock is released.
    output.message(
      `BRAMBLE_TOKEN and BRAMBLE_LOCK are of the lock under which this was started. What outlives that lock, or writes to another cluster, is to unset them`,
    );
  }
  const isAsked = settings.source('lock') === 'flag' || settings.switch('bound');
  if (isAsked || !UNASKED.includes(error.reason)) throw error;
  // A key needs no token, nor does a log without a guard. If the log has a guard, the first error says more.
  return write().catch((second: unknown) => {
    throw second instanceof RefusedError && second.reason === 'token-required' ? error : second;
  });
}
