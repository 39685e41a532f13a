/** Converts locks to their API form: the holders and the head of the wait queue. No IO. */

import type { LockInfo } from 'bramble';
import type { LockView } from '../api.ts';

/** The console cannot display more waiters per lock. */
const WAITERS_MAX = 30;
/** Bounds the total over all locks, because every client receives the view several times per second. */
const TOTAL_WAITERS_MAX = 500;

export function lockViews(locks: readonly LockInfo[]): LockView[] {
  let remaining = TOTAL_WAITERS_MAX;
  return locks.map(({ lock, grants, waiters }) => {
    const queue = waiters.slice(0, Math.min(remaining, WAITERS_MAX));
    remaining -= queue.length;
    return {
      name: lock,
      mode: grants[0]?.mode ?? 'exclusive',
      holders: grants.map(({ session, token, remainingMs, address, client }) => ({
        session,
        token,
        remainingMs,
        ...(address === undefined ? {} : { address }),
        ...(client === undefined ? {} : { client }),
      })),
      waiters: waiters.length,
      queue: queue.map(({ session, mode, address, client }) => ({
        session,
        mode,
        ...(address === undefined ? {} : { address }),
        ...(client === undefined ? {} : { client }),
      })),
    };
  });
}
