/**
 * Decides when a suspended job (Ctrl-Z, or terminal input from the background) yields its lock. As with `flock`, it
 * keeps the lock while no other client wants it. A waiter could otherwise block indefinitely, so the job yields once
 * there is a waiter and it has been suspended for longer than the lock's TTL.
 */

import type { Client, LockHandle } from '../../index.ts';
import { nodeClock } from '../../node/clock.ts';

/** Returns a function that reports whether to yield the lock now. Call it periodically. */
export function createYieldCheck(options: {
  readonly client: Client;
  readonly lock: LockHandle;
  readonly isStopped: () => boolean;
}): () => Promise<boolean> {
  const { client, lock, isStopped } = options;
  let sinceMs: number | null = null;
  return async () => {
    if (!isStopped()) sinceMs = null;
    else sinceMs ??= nodeClock.now();
    if (sinceMs === null || nodeClock.now() - sinceMs < lock.ttlMs) return false;
    // If no server responds, the next call retries.
    const locks = await client.locks.list().catch(() => []);
    const hasWaiters = locks.some((info) => info.lock === lock.name && info.waiters.length > 0);
    return hasWaiters && isStopped();
  };
}
