/**
 * Lets an unhealthy node hold a virtual address that nobody else wants.
 *
 * Invariant: an unhealthy node never queues for the lock. Every waiter is therefore healthy, whatever its release or
 * options, and a last resort gives way to it.
 *
 * A cause that all nodes share, such as an internet outage, must not move the address, although their checks notice its
 * start and its end at different times. So a standby leaves the queue at its first failed check, and a holder gives way
 * only if its own check still fails while the other node waits.
 */

import type { Client, LockHandle } from '../../core/index.ts';
import { nodeClock } from '../../core/node/clock.ts';
import type { Health } from '../health/health.ts';
import { poll } from '../lock/preference.ts';
import { untilAborted } from '../process/stop-signal.ts';

/** The first of these checks may have begun before the other node recovered. */
const CHECKS_BESIDE_WAITER = 2;
/** With a long --check-interval, the holder does not wait for those checks. */
const BESIDE_WAITER_MS_MAX = 10_000;

/** Acquires the lock once it is vacant. Resolves to null if the node recovers or `signal` is aborted first. */
export async function acquireWhenVacant(
  client: Client,
  name: string,
  health: Health,
  options: { readonly ttlMs: number; readonly signal: AbortSignal },
): Promise<LockHandle | null> {
  const acquired = Promise.withResolvers<LockHandle>();
  const done = new AbortController();
  const signal = AbortSignal.any([options.signal, done.signal]);
  void poll(
    () => !signal.aborted,
    async () => {
      const { grants = [], waiters = [] } = (await client.locks.find(name)) ?? {};
      if (waiters.length > 0 || grants.some(({ remainingMs }) => remainingMs > 0)) return;
      const lock = await client.lock(name, { ttlMs: options.ttlMs, try: true, signal });
      if (signal.aborted) await lock.release();
      else acquired.resolve(lock);
    },
  );
  return Promise.race([acquired.promise, health.whenHealthy(signal).then(() => null)]).finally(() =>
    done.abort(),
  );
}

/** Aborted when this node is unhealthy and another waits. Calls `onLastResort` once per unhealthy period without one. */
export function relieved(
  client: Client,
  lock: LockHandle,
  health: Health,
  term: AbortSignal,
  onLastResort: () => void,
): AbortSignal {
  const relief = new AbortController();
  const isActive = (): boolean => !term.aborted && !relief.signal.aborted;
  let reported: AbortSignal | null = null;
  let waiter: {
    readonly failing: AbortSignal;
    readonly failedChecks: number;
    readonly since: number;
  } | null = null;
  void poll(isActive, async () => {
    await untilAborted(health.strict.failed, term);
    const [failing, period] = [health.strict.failed, health.failed];
    const found = isActive() ? await client.locks.find(lock.name) : null;
    if (found === null || !isActive()) return;
    if (found.waiters.length === 0) {
      waiter = null;
      if (!health.failed.aborted || reported === period) return;
      reported = period;
      return onLastResort();
    }
    if (waiter?.failing !== failing)
      waiter = { failing, failedChecks: health.failedChecks, since: nodeClock.now() };
    const checks = Math.min(CHECKS_BESIDE_WAITER, reported === period ? Infinity : health.failuresMax - 1);
    const isOutdone =
      health.failedChecks - waiter.failedChecks >= checks ||
      nodeClock.now() - waiter.since >= BESIDE_WAITER_MS_MAX;
    if (isOutdone && health.failed.aborted) relief.abort();
  });
  return relief.signal;
}
