/**
 * Sends a request twice with the same idempotency key, as a retrying client or a proxy does. The duplicates come from
 * two clients, concurrently or in sequence, and must take effect once and return the same result.
 */

import { CODES, type Reason } from '../../core/base/codes.ts';
import { BrambleError } from '../../core/base/errors.ts';
import type { Prng } from '../../core/base/prng.ts';
import type { Client } from '../../core/client/client.ts';
import type { DriftingClock } from '../world/clock.ts';
import { mustFail } from './outcomes.ts';

const PAUSE_MS_MAX = 2_000;

export interface DuplicateOptions {
  readonly clients: readonly [Client, Client];
  readonly clock: DriftingClock;
  readonly prng: Prng;
}

export type Send<T> = (client: Client) => Promise<T>;

/** Returns the common result. If neither attempt succeeded, throws the most informative error. */
export async function sendTwice<T>({ clients, clock, prng }: DuplicateOptions, send: Send<T>): Promise<T> {
  const [firstClient, secondClient] = clients;
  const first = toSettled(send(firstClient));
  if (prng.chance(0.7)) await first;
  if (prng.chance(0.3)) await clock.pause(prng.fraction() * PAUSE_MS_MAX);
  const outcomes = [await toSettled(send(secondClient)), await first];
  const results = outcomes.flatMap((outcome) => ('value' in outcome ? [JSON.stringify(outcome.value)] : []));
  if (results[0] !== results.at(-1))
    throw new Error(`a duplicate request returned different results: ${results.join(' and ')}`);
  const errors = outcomes.flatMap((outcome) => ('error' in outcome ? [outcome.error] : []));
  const rejection = errors.find(
    ({ code, reason }) => code !== null && !TRANSIENT_CODES.includes(code) && reason !== VERSION_TOO_LOW,
  );
  if (results.length > 0 && rejection !== undefined)
    throw new Error(
      `a duplicate request both succeeded and was rejected: ${results[0]} and ${rejection.message}`,
    );
  const [success] = outcomes.filter((outcome) => 'value' in outcome);
  if (success !== undefined) return success.value;
  throw rejection ?? errors.find(({ definite }) => !definite) ?? errors[0];
}

/** These codes mean that an attempt was not executed, so the other attempt may succeed. */
const TRANSIENT_CODES: readonly number[] = [CODES.unavailable, CODES.sessionEnded];
/** Also transient: the cluster version may be raised between the attempts. */
const VERSION_TOO_LOW: Reason = 'version-too-low';

type Settled<T> = { readonly value: T } | { readonly error: BrambleError };

function toSettled<T>(pending: Promise<T>): Promise<Settled<T>> {
  return pending.then(
    (value) => ({ value }),
    (error: unknown) => {
      if (error instanceof BrambleError) return { error };
      throw error;
    },
  );
}

/** Asserts that a different request that reuses an idempotency key is rejected. */
export function mustBeRefused(pending: Promise<unknown>): Promise<void> {
  const problem = 'a request received the cached result of a different request with the same idempotency key';
  return mustFail(problem, () => pending);
}
