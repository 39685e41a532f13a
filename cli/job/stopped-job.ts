/**
 * Decides when a suspended job (Ctrl-Z, or terminal input from the background) yields its lock. As with `flock`, it
 * keeps the lock while no other client wants it. A waiter could otherwise block indefinitely, so the job yields once
 * there is a waiter and it has been suspended for longer than the lock's TTL.
 */

import type { Client, LockHandle } from '../../core/index.ts';
import { nodeClock } from '../../core/node/clock.ts';

/** Returns a function that reports whether to yield the lock now. Call it periodically. */
export function createYieldCheck(options: {
  readonly client: Client;
  readonly lock: LockHandle;
  readonly isSuspended: () => boolean;
}): () => Promise<boolean> {
  const { client, lock, isSuspended } = options;
  let suspendedSinceMs: number | null = null;
  return async () => {
    if (!isSuspended()) suspendedSinceMs = null;
    else suspendedSinceMs ??= nodeClock.now();
    if (suspendedSinceMs === null || nodeClock.now() - suspendedSinceMs < lock.ttlMs) return false;
    // If no server responds, the next call retries.
    const locks = await client.locks.list().catch(() => []);
    const hasWaiters = locks.some((info) => info.lock === lock.name && info.waiters.length > 0);
    return hasWaiters && isSuspended();
  };
}
