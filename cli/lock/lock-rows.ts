/** The table of locks that `bramble lock list` prints. */

import type { LockInfo } from '../../core/index.ts';
import { compactDuration, formatDuration } from '../parsing/durations.ts';
import { clientDisplayName } from './holder-name.ts';

const COLUMNS = ['LOCK', 'MODE', 'TOKEN', 'SESSION', 'HEARD FROM', 'LEASE LEFT', 'WAITERS'];
/** The maximum number of waiters named in a row. More would not fit on one line. */
const WAITER_NAMES_MAX = 5;

/**
 * A terminal gets columns for holder and waiter names, and rounded durations. Scripts that parse the table rely on
 * getting only the base columns, with a single unit in each duration.
 */
export function lockRows(locks: readonly LockInfo[], isTerminal: boolean): string[][] {
  const format = isTerminal ? compactDuration : formatDuration;
  const rows = [[...COLUMNS, 'HOLDER', 'QUEUE'], ...locks.flatMap((lock) => rowsForLock(lock, format))];
  return isTerminal ? rows : rows.map((row) => row.slice(0, COLUMNS.length));
}

function rowsForLock(
  { lock, grants, waiters }: LockInfo,
  format: (durationMs: number) => string,
): string[][] {
  const count = String(waiters.length);
  const omittedCount = waiters.length - WAITER_NAMES_MAX;
  const waiterNames = waiters.slice(0, WAITER_NAMES_MAX).map(clientDisplayName);
  const queue =
    waiters.length === 0
      ? '-'
      : `${waiterNames.join(', ')}${omittedCount > 0 ? ` and ${omittedCount} more` : ''}`;
  if (grants.length === 0) return [[lock, '-', '-', '-', '-', '-', count, '-', queue]];
  return grants.map((grant) => {
    const remaining = grant.remainingMs <= 0 ? 'over' : format(Math.round(grant.remainingMs));
    const { mode, slots, token, session, address = '-', client = '-' } = grant;
    const kind = slots === undefined ? mode : `${slots} slots`;
    return [lock, kind, String(token), String(session), address, remaining, count, client, queue];
  });
}
