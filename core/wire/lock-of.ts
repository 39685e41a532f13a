/** Determines which lock an operation depends on. */

import type { Operation } from '../state-machine/commands.ts';

/** The lock that the operation acquires, releases or is fenced by; null if there is none. */
export function lockOf(operation: Operation): string | null {
  switch (operation.type) {
    case 'acquire':
    case 'cancel':
    case 'take-back':
    case 'release':
    case 'force-release':
      return operation.lock;
    case 'append':
    case 'batch':
    case 'fenced':
      return operation.fence?.lock ?? null;
    case 'once':
      return lockOf(operation.operation);
    default:
      return null;
  }
}
