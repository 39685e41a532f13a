/**
 * Maps a result of the state machine to the result that the client receives. The two can differ because all replicas
 * must store identical results during an upgrade, and older clients must be able to decode theirs.
 */

import { CODES } from '../../../base/codes.ts';
import type { OperationResult } from '../../../state-machine/commands.ts';

/** `slot` is undefined in a session with a request window, whose client may not know newer reasons. */
export function toClientResult(result: OperationResult, slot: number | undefined): OperationResult {
  switch (result.reason) {
    // Clients get code 2 (not the holder), as for any append without the guard lock's token. The replicated state
    // stores code 4 (bad request), as older releases do.
    case 'not-guarded-by-this-lock':
      return { ...result, code: CODES.notHolder };
    case 'values-full':
      return slot === undefined ? { ...result, reason: 'too-many-keys' } : result;
    default:
      return result;
  }
}
