/** Checks a semaphore (a lock with `slots`): the number of concurrent holders never exceeds any holder's limit. */

import { CLOCK_DRIFT_MAX } from '../../core/base/limits.ts';
import type { Prng } from '../../core/base/prng.ts';
import type { Client } from '../../core/client/client.ts';
import type { LockHandle } from '../../core/client/lock/lock.ts';
import type { DriftingClock } from '../world/clock.ts';

const LOCK = 'pool';
const TTL_MS = 1_600;

interface Holder {
  readonly slots: number;
  /** The simulated time until which the holder relies on the lock. */
  readonly until: () => number;
}

export class Semaphore {
  readonly #holders = new Set<Holder>();

  #enter(holder: Holder, now: number): void {
    for (const existing of this.#holders) if (existing.until() <= now) this.#holders.delete(existing);
    this.#holders.add(holder);
    const allowed = Math.min(...Array.from(this.#holders, ({ slots }) => slots));
    if (this.#holders.size > allowed)
      throw new Error(`${this.#holders.size} clients hold a lock with ${allowed} slots`);
  }

  /** Holds a slot for a random time and writes under it. */
  async use({ client, clock, prng }: { client: Client; clock: DriftingClock; prng: Prng }): Promise<void> {
    const slots = prng.pick([1, 2, 3, 3]);
    const handle = await client.lock(LOCK, { slots, ttlMs: TTL_MS, waitMs: prng.between(200, 3_000) });
    let isReleased = false;
    const until = (): number => (isReleased ? 0 : guaranteedUntil(handle, clock));
    const now = clock.toWorld(clock.now());
    if (until() > now) this.#enter({ slots, until }, now);
    try {
      await client.kv.put(`pool/${handle.token}`, '', { lock: handle, bound: true });
      await clock.pause(prng.fraction() * TTL_MS);
      if (handle.held) await client.kv.put('pool', `${handle.token}`, { lock: handle });
    } finally {
      isReleased = true;
      await handle[Symbol.asyncDispose]();
    }
  }
}

/** The simulated time until which a holder's lock is guaranteed. */
export function guaranteedUntil({ deadline, ttlMs }: LockHandle, clock: DriftingClock): number {
  return clock.deadlineToWorld(deadline, deadline - ttlMs * (1 - CLOCK_DRIFT_MAX));
}
