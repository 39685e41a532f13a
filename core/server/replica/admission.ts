/**
 * Decides whether the leader may append a command now. A command that grows the state needs free disk space; any other
 * needs only room in the write queue. A refusal has code 5 and is definite: the command was never appended.
 */

import { unreachable } from '../../base/assert.ts';
import type { Reason } from '../../base/codes.ts';
import { UNPERSISTED_BYTES_MAX } from '../../base/limits.ts';
import type { Operation } from '../../state-machine/commands.ts';
import type { SpaceState } from '../../storage/interface.ts';

/** Whether an operation permanently grows the log, the record files or the tables. */
export function isGrowing(operation: Operation): boolean {
  switch (operation.type) {
    case 'acquire':
    case 'append':
    case 'create-log':
    case 'kv-put':
    case 'kv-cas':
      return true;
    // A client needs an id before it can delete anything, so a full disk must not block this operation.
    case 'new-client-id':
    case 'cancel':
    case 'cancel-acquire':
    case 'release':
    case 'force-release':
    case 'delete-log':
    case 'trim-log':
    case 'keep-log':
    case 'kv-delete':
    case 'administer':
    case 'close-session':
      return false;
    case 'batch':
      return operation.writes.some(({ type }) => type !== 'kv-delete' && type !== 'kv-check');
    case 'fenced':
    case 'once':
      return isGrowing(operation.operation);
    default:
      return unreachable(operation);
  }
}

export interface AdmissionState {
  readonly space: SpaceState;
  readonly unpersistedBytes: number;
  readonly stopping: boolean;
}

/** The reason why a command is refused, or null if it is admitted. */
export function admit(growing: boolean, load: AdmissionState): Reason | null {
  if (load.stopping) return 'shutting-down';
  if (growing && load.space !== 'ok') return 'disk-full';
  // Commands that do not grow the state may fill the queue twice as far, so that a release still finds room in it.
  if (load.unpersistedBytes > (growing ? UNPERSISTED_BYTES_MAX : 2 * UNPERSISTED_BYTES_MAX))
    return 'disk-stalled';
  return null;
}
