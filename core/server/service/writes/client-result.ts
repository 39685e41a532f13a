/**
 * Maps a result of the state machine to the result that the client receives. The two can differ because all replicas
 * must store identical results during an upgrade, and older clients must be able to decode theirs.
 */

import { CODES } from '../../../base/codes.ts';
import type { OperationResult } from '../../../state-machine/commands.ts';

/** `slot` is undefined in a session with a request window, whose client may not know newer reasons. */
export function toClientResult(answer: OperationResult, slot: number | undefined): OperationResult {
  switch (answer.reason) {
    // Clients get code 2 (not the holder), as for any append without the guard lock's token. The replicated state
    // stores code 4 (bad request), as older releases do.
    case 'not-guarded-by-this-lock':
      return { ...answer, code: CODES.notHolder };
    case 'values-full':
      return slot === undefined ? { ...answer, reason: 'too-many-keys' } : answer;
    default:
      return answer;
  }
}
