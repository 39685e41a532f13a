/** The table of locks that `bramble lock list` prints. */

import type { LockInfo } from '../../index.ts';
import { formatDuration } from '../parsing/durations.ts';
import { clientDisplayName } from './holder-name.ts';

const COLUMNS = ['LOCK', 'MODE', 'TOKEN', 'SESSION', 'HEARD FROM', 'LEASE LEFT', 'WAITERS'];
/** A longer queue would not fit a line. */
const WAITERS_SHOWN = 5;

/**
 * `withNames` adds columns for holder and waiter names. Scripts that parse the table rely on getting only the base
 * columns.
 */
export function lockRows(locks: readonly LockInfo[], withNames: boolean): string[][] {
  const rows = [[...COLUMNS, 'HOLDER', 'QUEUE'], ...locks.flatMap(rowsForLock)];
  return withNames ? rows : rows.map((row) => row.slice(0, COLUMNS.length));
}

function rowsForLock({ lock, grants, waiters }: LockInfo): string[][] {
  const count = String(waiters.length);
  const more = waiters.length - WAITERS_SHOWN;
  const first = waiters.slice(0, WAITERS_SHOWN).map(clientDisplayName);
  const queue = waiters.length === 0 ? '-' : `${first.join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
  if (grants.length === 0) return [[lock, '-', '-', '-', '-', '-', count, '-', queue]];
  return grants.map((grant) => {
    const remaining = grant.remainingMs <= 0 ? 'over' : formatDuration(Math.round(grant.remainingMs));
    const { mode, slots, token, session, address = '-', client = '-' } = grant;
    const kind = slots === undefined ? mode : `${slots} slots`;
    return [lock, kind, String(token), String(session), address, remaining, count, client, queue];
  });
}
