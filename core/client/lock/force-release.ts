/** Revokes a lock from its holders. */

import { CODES } from '../../base/codes.ts';
import { RefusedError } from '../../base/errors.ts';
import { checkLockName, checkNonNegativeInteger } from '../options/arguments.ts';
import { knownOptions } from '../options/validate-names.ts';
import { explainOlderLeader, refusal } from '../request/outcome.ts';
import type { Sessions } from '../session/sessions.ts';

export interface ForceReleaseOptions {
  readonly upToToken?: number;
}

const checkOptions = knownOptions<ForceReleaseOptions>('{ upToToken: 7 }', { upToToken: 'value' });

export async function forceRelease(
  sessions: Sessions,
  lock: string,
  options: ForceReleaseOptions = {},
): Promise<void> {
  const errorContext = { action: `Cannot release lock "${lock}" by force`, lock };
  checkLockName(lock, errorContext.action);
  checkOptions(options, errorContext.action);
  const { upToToken } = options;
  if (upToToken !== undefined) checkNonNegativeInteger(upToToken, 'upToToken', errorContext.action);
  const operation = {
    type: 'force-release',
    lock,
    ...(upToToken === undefined ? {} : { upToToken }),
  } as const;
  const { code, reason } = await sessions
    .perform(errorContext, operation)
    .catch(explainOlderLeader(errorContext));
  if (reason === 'token-not-current')
    throw new RefusedError(
      `${errorContext.action}: every current holder has a fencing token above ${upToToken}`,
      CODES.notHolder,
      reason,
    );
  if (code !== CODES.done) throw refusal(errorContext, code, reason);
}
