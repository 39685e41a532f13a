/**
 * Decides when a stopped job loses its lock. A job is stopped by Ctrl-Z, or when it asks the terminal a question from
 * the background. It keeps its lock, as under `flock`, until another client waits for the lock. That client would have
 * to wait for a person, so the job loses the lock if it has been stopped for longer than the lock's ttl.
 */

import type { Client, LockHandle } from '../../index.ts';
import { nodeClock } from '../../node/clock.ts';

/** Returns a function that tells whether to give up the lock now. Call it now and then. */
export function givingWay(how: {
  readonly client: Client;
  readonly lock: LockHandle;
  readonly isStopped: () => boolean;
}): () => Promise<boolean> {
  const { client, lock, isStopped } = how;
  let sinceMs: number | null = null;
  return async () => {
    if (!isStopped()) sinceMs = null;
    else sinceMs ??= nodeClock.now();
    if (sinceMs === null || nodeClock.now() - sinceMs < lock.ttlMs) return false;
    // If no server answers, the next call asks again.
    const locks = await client.locks.list().catch(() => []);
    const isWanted = locks.some((each) => each.lock === lock.name && each.waiters.length > 0);
    return isWanted && isStopped();
  };
}
