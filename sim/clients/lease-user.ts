/**
 * A user that holds a lock through a named lease instead of a session. The acquire, renewals, writes and release may
 * each go through a different client.
 */

import { hex } from '../../core/base/bytes.ts';
import { CODES } from '../../core/base/codes.ts';
import { BrambleError, RefusedError, UnknownOutcomeError } from '../../core/base/errors.ts';
import { CLOCK_DRIFT_MAX } from '../../core/base/limits.ts';
import type { Prng } from '../../core/base/prng.ts';
import type { Client } from '../../core/client/client.ts';
import type { Lease } from '../../core/client/lock/leases.ts';
import type { DriftingClock } from '../world/clock.ts';
import type { Recorder } from './recorder.ts';

const TTL_MS = 1_600;
const TRIES_MAX = 6;

export interface LeaseUserOptions {
  readonly pickClient: () => Client;
  readonly clock: DriftingClock;
  readonly prng: Prng;
  readonly recorder: Recorder;
  /** The client's number in the history. */
  readonly number: number;
  readonly lock: string;
  /** One of the logs that the lock guards. */
  readonly log: string;
  /** Called with each new lease deadline. */
  readonly onDeadline: (held: {
    readonly token: number;
    readonly ttlMs: number;
    readonly deadline: number;
  }) => void;
}

export async function useLease(options: LeaseUserOptions): Promise<void> {
  const { pickClient, clock, prng, recorder, number: client, lock, log } = options;
  const name = hex(prng.bytes(16));
  /** The lease deadline on the user's clock. Null until a response arrives before the lease expires. */
  let deadline: number | null = null;
  const recordDeadline = ({ token, ttlMs, remainingMs }: Lease): number => {
    // A response that arrives after the lease has expired guarantees nothing.
    if (remainingMs > 0) {
      deadline = clock.now() + remainingMs;
      options.onDeadline({ token: token as number, ttlMs, deadline });
    }
    return token as number;
  };
  const arg = { shared: false, owner: name, depth: 1 };
  const token = await recorder.record(
    { client, op: 'acquire', key: lock, arg },
    async () => recordDeadline(await acquireWithRetry(options, name)),
    (granted) => ({ token: granted }),
  );
  const isHeld = (): boolean => deadline !== null && clock.now() < deadline;
  const reliedUntilMs = (): number => {
    if (deadline === null) return 0;
    return Math.min(
      clock.toWorld(clock.now()),
      clock.deadlineToWorld(deadline, deadline - TTL_MS * (1 - CLOCK_DRIFT_MAX)),
    );
  };
  /** Asserts that no request is rejected for a lost lock before the deadline. */
  const mustHold = <T>(pending: Promise<T>): Promise<T> =>
    pending.catch((error: unknown) => {
      const isLost = error instanceof RefusedError && error.code === CODES.notHolder;
      if (isLost && reliedUntilMs() === clock.toWorld(clock.now()))
        throw new Error(`lock ${lock} is lost before the deadline of its lease: ${error.message}`);
      throw error;
    });
  let isIndefinite = false;
  try {
    // Sometimes hold the lease for longer than its TTL, which requires renewals.
    const isLong = prng.chance(0.4);
    for (let step = isLong ? 12 : prng.between(0, 4); step > 0 && isHeld(); step--) {
      const data = `${client}.${step} by lease`;
      await recorder.record(
        { client, op: 'append', key: log, arg: { data, lock, token } },
        () => mustHold(pickClient().append(log, data, { token: { lock, token } })),
        ({ offset }) => ({ offset }),
      );
      if (isLong || prng.chance(0.5)) await clock.pause((prng.fraction() * TTL_MS) / 2);
      if (isLong || prng.chance(0.7)) recordDeadline(await mustHold(pickClient().leases.renew(name)));
    }
  } catch (error) {
    isIndefinite = !(error instanceof BrambleError && error.definite);
    throw error;
  } finally {
    // Sometimes the user crashes and lets the lease expire.
    recorder.lost({ client, key: lock, token, heldUntilMs: reliedUntilMs() });
    if (prng.chance(0.8)) await releaseLease(pickClient(), name, isIndefinite);
  }
}

/** Retries the acquire up to TRIES_MAX times. */
async function acquireWithRetry({ pickClient, prng, lock }: LeaseUserOptions, lease: string): Promise<Lease> {
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const held = await pickClient().leases.acquire(lock, {
      lease,
      ttlMs: TTL_MS,
      waitMs: prng.between(0, 1_000),
    });
    if (held.token !== null) return held;
  }
  const held = await pickClient().leases.renew(lease);
  if (held.token !== null) return held;
  await pickClient().leases.release(lease);
  // The outcome is unknown, because the lock may have been granted just before the release.
  throw new UnknownOutcomeError('the user stopped waiting for the lock');
}

async function releaseLease(client: Client, lease: string, isIndefinite: boolean): Promise<void> {
  try {
    await client.leases.release(lease);
  } catch (error) {
    const isLost = error instanceof RefusedError && error.code === CODES.notHolder;
    if (!isLost && !isIndefinite) throw error;
  }
}
