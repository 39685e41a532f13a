/** Revokes a lock from its holders. */

import { CODES } from '../../base/codes.ts';
import { RefusedError } from '../../base/errors.ts';
import { checkLockName, checkOffset } from '../options/arguments.ts';
import { knownOptions } from '../options/validate-names.ts';
import { refusal } from '../request/outcome.ts';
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
  const about = { action: `Cannot release lock "${lock}" by force`, lock };
  checkLockName(lock, about.action);
  checkOptions(options, about.action);
  const { upToToken } = options;
  if (upToToken !== undefined) checkOffset(upToToken, 'upToToken', about.action);
  const operation = {
    type: 'force-release',
    lock,
    ...(upToToken === undefined ? {} : { upToToken }),
  } as const;
  const { code, reason } = await sessions.perform(about, operation).catch((error: unknown) => {
    const isOlderLeader = error instanceof RefusedError && error.reason === 'malformed';
    throw isOlderLeader ? refusal(about, CODES.badRequest, 'version-too-low') : error;
  });
  if (reason === 'token-not-current')
    throw new RefusedError(
      `${about.action}: every current holder has a fencing token above ${upToToken}`,
      CODES.notHolder,
      reason,
    );
  if (code !== CODES.done) throw refusal(about, code, reason);
}
