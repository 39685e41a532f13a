/**
 * Rules for the session of a named lease. It has a single acquire, which every client that knows the name sends with
 * the same sequence number. So the cached result may belong to another client's request, or to a grant that has ended.
 * Two rules keep a client from receiving such a result:
 *
 * - An acquire that differs from the lease's grant or wait is refused.
 * - The session ends with its grant or wait, which frees the name for a new session.
 */

import type { Reason } from '../../../base/codes.ts';
import type { Grant, SharingMode, Waiter } from '../../../state-machine/commands.ts';
import type { Machine } from '../../../state-machine/machine.ts';
import { isLease } from '../../../state-machine/sessions.ts';

/** The grant or waiter of a named lease; null if it has neither, or if the session is not a named lease. */
export function grantOrWaiterOf(machine: Machine, session: number): Grant | Waiter | null {
  if (!isLease(machine.profileOf(session))) return null;
  const { grants = [], waiters = [] } = machine.session(session) ?? {};
  return grants[0] ?? waiters[0] ?? null;
}

/**
 * Whether the session is a named lease whose acquire has been executed, and which neither holds the lock nor waits for
 * it.
 */
export function isFinishedLease(machine: Machine, session: number): boolean {
  if (!isLease(machine.profileOf(session)) || grantOrWaiterOf(machine, session) !== null) return false;
  return (machine.session(session)?.requests.length ?? 0) > 0;
}

/** Why this acquire conflicts with the session's named lease, or null. */
export function leaseConflict(
  machine: Machine,
  session: number,
  request: SharingMode & { readonly lock: string },
): Reason | null {
  const claim = grantOrWaiterOf(machine, session);
  if (claim === null) return null;
  if (claim.lock !== request.lock) return 'lease-of-another-lock';
  return claim.mode === request.mode && claim.slots === request.slots ? null : 'lease-of-another-mode';
}
