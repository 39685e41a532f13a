/** Converts locks to their API form: the holders and the head of the wait queue. No IO. */

import type { LockInfo } from 'bramble';
import type { LockView } from '../api.ts';

/** The console cannot display more waiters per lock. */
const WAITERS_MAX = 30;
/** Bounds the total over all locks, because every client receives the view several times per second. */
const TOTAL_WAITERS_MAX = 500;

export function lockViews(locks: readonly LockInfo[]): LockView[] {
  let remaining = TOTAL_WAITERS_MAX;
  return locks.map((lock) => {
    const view = lockView(lock, Math.min(remaining, WAITERS_MAX));
    remaining -= view.queue.length;
    return view;
  });
}

export function lockView({ lock, grants, waiters }: LockInfo, waitersMax: number): LockView {
  return {
    name: lock,
    mode: grants[0]?.mode ?? 'exclusive',
    holders: grants.map(({ session, token, remainingMs, ...requester }) => ({
      session,
      token,
      remainingMs,
      ...identityOf(requester),
    })),
    waiters: waiters.length,
    queue: waiters
      .slice(0, waitersMax)
      .map(({ session, mode, ...requester }) => ({ session, mode, ...identityOf(requester) })),
  };
}

const identityOf = ({ address, client }: { readonly address?: string; readonly client?: string }) => ({
  ...(address === undefined ? {} : { address }),
  ...(client === undefined ? {} : { client }),
});
