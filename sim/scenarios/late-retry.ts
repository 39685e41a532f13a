/**
 * Scenario: another client retries a request under a new leader, long after it was executed. The cluster must return
 * the cached result for ten minutes, even if it is almost idle.
 */

import { UnavailableError, UnknownOutcomeError } from '../../core/base/errors.ts';
import { CACHED_RESULT_TTL_MS } from '../../core/base/limits.ts';
import type { ScenarioContext, Steps } from './context.ts';

const SLACK_MS = 10_000;

/** Retries a request while its outcome is unknown or the cluster is unavailable. */
async function retryUntilDefinite<T>(send: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await send();
    } catch (error) {
      const isRetryable = error instanceof UnavailableError || error instanceof UnknownOutcomeError;
      if (!isRetryable) throw error;
    }
  }
}

export function* retryAfterTenMinutes(context: ScenarioContext): Steps {
  const { startClient, advance, fail } = context;
  const offsets: number[] = [];
  const send = function* (): Steps {
    const attempt = offsets.length;
    const life = startClient(async ({ client }) => {
      // A request with a different idempotency key advances the cluster time, as traffic on a busy cluster would.
      await retryUntilDefinite(() => client.append('open', 'now', { idempotencyKey: `${attempt}` }));
      const once = { idempotencyKey: 'long ago' };
      const { offset } = await retryUntilDefinite(() => client.append('open', 'once', once));
      // The leader refuses this if the faults have left only one server.
      await client.members.transferLeader('').catch(() => {});
      offsets.push(offset);
    });
    if (!(yield* advance(6 * SLACK_MS, () => offsets.length > attempt)))
      fail('an append gets no response on a healthy cluster');
    life.dead = true;
  };
  yield* send();
  yield* advance(CACHED_RESULT_TTL_MS / 2);
  yield* send();
  yield* advance(CACHED_RESULT_TTL_MS / 2 - 4 * SLACK_MS);
  yield* send();
  if (offsets[0] !== offsets[1] || offsets[0] !== offsets[2])
    fail(`a request that is retried within ten minutes gets the offsets ${offsets.join(', ')}`);
}
