/** Retries a write until an outage ends, and remembers whether an earlier attempt had an indefinite outcome. */

import { UnknownOutcomeError, UnreachableError } from '../core/base/errors.ts';
import { CACHED_RESULT_TTL_MS } from '../core/base/limits.ts';
import type { Clock } from '../core/base/ports.ts';
import { preservingIndefinite } from '../core/client/request/indefinite-errors.ts';
import { retry } from '../core/client/request/retry.ts';

export interface OutageOptions {
  readonly clock: Pick<Clock, 'now' | 'sleptMs'>;
  /** True if the write has an idempotency key, so that it may be retried after an unknown outcome. */
  readonly hasIdempotencyKey: boolean;
  /** Called once, before the first retry. */
  readonly onOutage: (error: Error) => void;
}

/** Allows for clock drift between client and leader by treating an idempotency key as expired slightly early. */
const IDEMPOTENCY_KEY_TTL_MS = 0.99 * CACHED_RESULT_TTL_MS;

/**
 * Calls `write` until a server responds. `mayBeDuplicate` is true if an attempt had an unknown outcome so long ago that
 * its idempotency key may have expired.
 */
export function retryThroughOutages<T>(
  write: () => Promise<T>,
  { clock, hasIdempotencyKey, onOutage }: OutageOptions,
): Promise<{ readonly result: T; readonly mayBeDuplicate: boolean }> {
  const now = (): number => clock.now() + (clock.sleptMs?.() ?? 0);
  return preservingIndefinite(async (outcome) => {
    let indefiniteSince = Number.POSITIVE_INFINITY;
    let startedAt = now();
    const result = await retry(write, (error, failures) => {
      if (hasIdempotencyKey && error instanceof UnknownOutcomeError) {
        outcome.isIndefinite = true;
        indefiniteSince = Math.min(indefiniteSince, startedAt);
      } else if (!(error instanceof UnreachableError)) throw error;
      if (failures === 1) onOutage(error);
      startedAt = now();
    });
    return { result, mayBeDuplicate: now() - indefiniteSince >= IDEMPOTENCY_KEY_TTL_MS };
  });
}
