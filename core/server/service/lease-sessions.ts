/**
 * The rules for a session that stands for a lease by name. Such a session has a single acquire, and every client that
 * knows the name sends it under the same number. So the stored answer may belong to another client's request, or to a
 * grant that has ended. These rules keep a client from getting either:
 *
 * - An acquire that differs from the lease's grant or wait is refused.
 * - The session ends with its grant or wait. The name is then free for a new session.
 */

import type { Reason } from '../../base/codes.ts';
import type { Grant, Sharing, Waiter } from '../../state-machine/commands.ts';
import type { Machine } from '../../state-machine/machine.ts';
import { isLease } from '../../state-machine/sessions.ts';

/** What a lease's session holds or awaits; null if nothing, or if the session is no lease. */
export function claimOf(machine: Machine, session: number): Grant | Waiter | null {
  if (!isLease(machine.profileOf(session))) return null;
  const { grants = [], waiters = [] } = machine.session(session) ?? {};
  return grants[0] ?? waiters[0] ?? null;
}

/** Whether the session is a lease whose acquire has run, and has left neither a grant nor a wait. */
export function isSpentLease(machine: Machine, session: number): boolean {
  if (!isLease(machine.profileOf(session)) || claimOf(machine, session) !== null) return false;
  return (machine.session(session)?.requests.length ?? 0) > 0;
}

/** Why a lease's session cannot answer this acquire, or null. */
export function leaseConflict(
  machine: Machine,
  session: number,
  asked: Sharing & { readonly lock: string },
): Reason | null {
  const claim = claimOf(machine, session);
  if (claim === null) return null;
  if (claim.lock !== asked.lock) return 'lease-of-another-lock';
  return claim.mode === asked.mode && claim.slots === asked.slots ? null : 'lease-of-another-mode';
}
