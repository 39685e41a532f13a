/** The locks as people see them: each with its holders and the head of its queue. Does no IO. */

import type { LockInfo } from 'bramble';
import type { LockView } from '../api.ts';

/** More people in a line than this do not fit a page. */
const WAITERS_MAX = 30;
/** Each view goes to every reader several times a second, so all queues together are bounded, too. */
const WAITERS_OF_ALL_MAX = 500;

export function lockViews(locks: readonly LockInfo[]): LockView[] {
  let room = WAITERS_OF_ALL_MAX;
  return locks.map(({ lock, grants, waiters }) => {
    const queue = waiters.slice(0, Math.min(room, WAITERS_MAX));
    room -= queue.length;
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
