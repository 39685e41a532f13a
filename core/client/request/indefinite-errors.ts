/**
 * Preserves indefinite outcomes across retries. An error describes one request. If an earlier request of the same call
 * may have taken effect, a definite error would be wrong, so it becomes an UnknownOutcomeError.
 */

import type { Reason } from '../../base/codes.ts';
import { accountOf, BrambleError, UnknownOutcomeError } from '../../base/errors.ts';
import { CACHED_RESULT_TTL_MS } from '../../base/limits.ts';
import type { Channel } from './channel.ts';
import type { RequestContext } from './outcome.ts';

/**
 * The error to report for a retry after an attempt with an unknown outcome. A definite BrambleError becomes the `cause`
 * of an UnknownOutcomeError; any other value is returned unchanged.
 */
export function afterDoubt(error: unknown): unknown {
  if (!(error instanceof BrambleError) || !error.definite) return error;
  const indefiniteError = new UnknownOutcomeError(
    `${accountOf(error)} (an earlier attempt may have taken effect)`,
  );
  indefiniteError.cause = error;
  return indefiniteError;
}

/** Records whether any request of one call may have taken effect. */
export interface CallOutcome {
  isIndefinite: boolean;
}

/** Runs a call that may send several requests. Once it sets `isIndefinite`, it cannot fail with a definite error. */
export async function preservingIndefinite<T>(call: (callOutcome: CallOutcome) => Promise<T>): Promise<T> {
  const callOutcome: CallOutcome = { isIndefinite: false };
  try {
    return await call(callOutcome);
  } catch (error) {
    throw callOutcome.isIndefinite ? afterDoubt(error) : error;
  }
}

/** The refusals of a retry that do not come from the idempotency table, and so say nothing about an earlier attempt. */
export const UNCACHED_REASONS: readonly Reason[] = [
  'sequence-too-old',
  'client-id-unknown',
  'too-many-idempotency-keys',
];

/**
 * How long a write with an idempotency key may be retried. The rest of the key's lifetime covers the retry's delivery.
 */
const IDEMPOTENT_RETRY_MS_MAX = CACHED_RESULT_TTL_MS / 2;

/**
 * Call this before the first attempt of a write with an idempotency key. The returned function runs before each retry
 * in another session, and then calls `onStart`. It throws if the servers may not know the key, because they would
 * execute the write again: too much time has passed, including any sleep of this machine, or another cluster responds.
 */
export function idempotentRetryGuard(
  channel: Channel,
  { action }: RequestContext,
  onStart?: () => void,
): () => void {
  const { clock, clusterEpoch } = channel;
  const now = (): number => clock.now() + (clock.sleptMs?.() ?? 0);
  const deadline = now() + IDEMPOTENT_RETRY_MS_MAX;
  return () => {
    if (now() < deadline && channel.clusterEpoch === clusterEpoch) return onStart?.();
    throw new UnknownOutcomeError(
      `${action}: the session ended and the servers may no longer know the idempotency key; it may or may not have happened`,
    );
  };
}
