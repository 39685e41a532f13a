/** The refusal of an outer token (outer-tokens.ts). It imports little, because a command's wrapper process loads it. */

import { CODES } from '../../base/codes.ts';
import { RefusedError } from '../../base/errors.ts';
import type { Fence } from '../../state-machine/commands.ts';

/** The write's own lock may still be held, so acquiring that again cannot help. */
export class OuterTokenError extends RefusedError {
  constructor(action: string, { lock, token }: Fence) {
    super(
      `${action}: token ${token} is no longer a holder of lock "${lock}"`,
      CODES.notHolder,
      'token-not-current',
    );
  }
}
