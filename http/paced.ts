/** Limits the load that unauthenticated routes put on other services. */

import type { Clock } from 'bramble';

/**
 * A result is cached for this many times the duration of its call, so that slow calls run only a fraction of the time.
 */
const COST_FACTOR = 5;

/** Shares the outcome of `load` among callers, for at least `validMs` after it has settled. */
export function paced<T>(clock: Clock, validMs: number, load: () => Promise<T>): () => Promise<T> {
  let result: Promise<T> | null = null;
  let validUntil = 0;
  return () => {
    if (result !== null && clock.now() < validUntil) return result;
    const startedAt = clock.now();
    validUntil = Number.POSITIVE_INFINITY;
    result = load().finally(() => {
      validUntil = clock.now() + Math.max(validMs, COST_FACTOR * (clock.now() - startedAt));
    });
    return result;
  };
}
