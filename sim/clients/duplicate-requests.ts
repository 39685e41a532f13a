/**
 * Sends a request twice with the same idempotency key, as a retrying client or a proxy does. The duplicates come from
 * two clients, concurrently or in sequence, and must take effect once and return the same result.
 */

import { CODES, type Reason } from '../../core/base/codes.ts';
import { BrambleError } from '../../core/base/errors.ts';
import type { Prng } from '../../core/base/prng.ts';
import type { Client } from '../../core/client/client.ts';
import type { DriftingClock } from '../world/clock.ts';

const PAUSE_MS_MAX = 2_000;

export interface Repeating {
  readonly clients: readonly [Client, Client];
  readonly clock: DriftingClock;
  readonly prng: Prng;
}

export type Ask<T> = (client: Client) => Promise<T>;

/** Returns the common result. If neither attempt succeeded, throws the most informative error. */
export async function askTwice<T>({ clients, clock, prng }: Repeating, ask: Ask<T>): Promise<T> {
  const [one, other] = clients;
  const first = settled(ask(one));
  if (prng.chance(0.7)) await first;
  if (prng.chance(0.3)) await clock.pause(prng.fraction() * PAUSE_MS_MAX);
  const outcomes = [await settled(ask(other)), await first];
  const done = outcomes.flatMap((outcome) => ('value' in outcome ? [JSON.stringify(outcome.value)] : []));
  if (done[0] !== done.at(-1)) throw new Error(`a duplicate request returned different results: ${done.join(' and ')}`);
  const errors = outcomes.flatMap((outcome) => ('error' in outcome ? [outcome.error] : []));
  const denial = errors.find(
    ({ code, reason }) => code !== null && !PASSING.includes(code) && reason !== OLD,
  );
  if (done.length > 0 && denial !== undefined)
    throw new Error(`a duplicate request both succeeded and was rejected: ${done[0]} and ${denial.message}`);
  const [success] = outcomes.filter((outcome) => 'value' in outcome);
  if (success !== undefined) return success.value;
  throw denial ?? errors.find(({ definite }) => !definite) ?? errors[0];
}

/** These codes mean that an attempt was not executed, so the other attempt may succeed. */
const PASSING: readonly number[] = [CODES.unavailable, CODES.sessionEnded];
/** Also transient: the cluster version may be raised between the attempts. */
const OLD: Reason = 'version-too-low';

type Settled<T> = { readonly value: T } | { readonly error: BrambleError };

function settled<T>(asking: Promise<T>): Promise<Settled<T>> {
  return asking.then(
    (value) => ({ value }),
    (error: unknown) => {
      if (error instanceof BrambleError) return { error };
      throw error;
    },
  );
}

/** Asserts that a different request that reuses an idempotency key is rejected. */
export async function mustBeRefused(asking: Promise<unknown>): Promise<void> {
  try {
    await asking;
  } catch (error) {
    if (error instanceof BrambleError && error.definite) return;
    throw error;
  }
  throw new Error('a request received the cached result of a different request with the same idempotency key');
}
