/**
 * A request that comes twice under one idempotency key, as from a client that had no answer, or through a proxy. The
 * copies come from two clients, at once or one after the other, and must have one effect and one answer.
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

/** Returns the answer that both copies got. Throws what is known of the request if neither was done. */
export async function askTwice<T>({ clients, clock, prng }: Repeating, ask: Ask<T>): Promise<T> {
  const [one, other] = clients;
  const first = settled(ask(one));
  if (prng.chance(0.7)) await first;
  if (prng.chance(0.3)) await clock.pause(prng.fraction() * PAUSE_MS_MAX);
  const outcomes = [await settled(ask(other)), await first];
  const done = outcomes.flatMap((outcome) => ('value' in outcome ? [JSON.stringify(outcome.value)] : []));
  if (done[0] !== done.at(-1)) throw new Error(`one request is done twice: ${done.join(' and ')}`);
  const errors = outcomes.flatMap((outcome) => ('error' in outcome ? [outcome.error] : []));
  const denial = errors.find(
    ({ code, reason }) => code !== null && !PASSING.includes(code) && reason !== OLD,
  );
  if (done.length > 0 && denial !== undefined)
    throw new Error(`one request is done and refused: ${done[0]} and ${denial.message}`);
  const [success] = outcomes.filter((outcome) => 'value' in outcome);
  if (success !== undefined) return success.value;
  throw denial ?? errors.find(({ definite }) => !definite) ?? errors[0];
}

/** With these codes a copy was not begun, so the other one may be done. */
const PASSING: readonly number[] = [CODES.unavailable, CODES.sessionEnded];
/** The same before the cluster version is raised. */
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

/** Another request must not get the answer that belongs to this key. */
export async function mustBeRefused(asking: Promise<unknown>): Promise<void> {
  try {
    await asking;
  } catch (error) {
    if (error instanceof BrambleError && error.definite) return;
    throw error;
  }
  throw new Error('a request got the answer of another one, which had the same idempotency key');
}
