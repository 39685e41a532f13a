/** Limits the load that unauthenticated routes put on other services. */

import type { Clock } from 'bramble';

/**
 * A result is cached for this many times the duration of a call, so that slow calls run only a fraction of the time.
 * The shorter of the last two calls counts, because a single one may have spanned a stall of the machine.
 */
const COST_FACTOR = 5;

/** Shares the outcome of `load` among callers, for at least `validMs` after it has settled. */
export function paced<T>(clock: Clock, validMs: number, load: () => Promise<T>): () => Promise<T> {
  let result: Promise<T> | null = null;
  let validUntil = 0;
  let previousMs = 0;
  return () => {
    if (result !== null && clock.now() < validUntil) return result;
    const startedAt = clock.now();
    validUntil = Number.POSITIVE_INFINITY;
    result = load().finally(() => {
      const durationMs = clock.now() - startedAt;
      validUntil = clock.now() + Math.max(validMs, COST_FACTOR * Math.min(durationMs, previousMs));
      previousMs = durationMs;
    });
    return result;
  };
}
