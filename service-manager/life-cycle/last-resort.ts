/**
 * Lets a node that is unhealthy or not ready hold a lock that nobody else wants.
 *
 * A cause that all nodes share, such as an internet outage, must not move an address, although their checks notice its
 * start and its end at different times. So with --last-resort, a standby leaves the queue at its first failed check, and
 * a holder gives way only if its own check still fails while the other node waits.
 */

import type { LockHandle } from '../../core/index.ts';
import { untilAborted } from '../../host/process/stop-signal.ts';
import type { Health } from '../health/health.ts';
import { tolerate } from './errors.ts';
import { pause, poll, unlessAborted } from './pause.ts';
import type { Site } from './resource.ts';

const POLL_MS = 500;
/** The first of these checks may have begun before the other node recovered. */
const CHECKS_BESIDE_WAITER = 2;
/** With a long --check-interval, the holder does not wait for those checks. */
const BESIDE_WAITER_MS_MAX = 10_000;

/** Acquires the lock once it is vacant. Resolves to null if `signal` is aborted first. */
export async function acquireWhenVacant(
  site: Site,
  signal: AbortSignal,
  isFatal: (error: unknown) => boolean,
): Promise<LockHandle | null> {
  const { client, name, ttlMs } = site;
  for (; !signal.aborted; await pause(client.clock, POLL_MS, signal)) {
    try {
      const { grants = [], waiters = [] } = (await unlessAborted(client.locks.find(name), signal)) ?? {};
      if (waiters.length > 0 || grants.some(({ remainingMs }) => remainingMs > 0)) continue;
      return await client.lock(name, { ttlMs, try: true, signal });
    } catch (error) {
      if (!signal.aborted && isFatal(error)) throw error;
      tolerate(site)(error);
    }
  }
  return null;
}

export interface ReliefListeners {
  /** This node is unhealthy, and another waits. */
  onRelief(): void;
  /** Called once per unhealthy period in which no other node waits. */
  onLastResort(): void;
}

export function watchForRelief(
  site: Site,
  health: Health,
  term: AbortSignal,
  listeners: ReliefListeners,
): Promise<void> {
  const { client, name } = site;
  let reported: AbortSignal | null = null;
  let waiter: {
    readonly failing: AbortSignal;
    readonly failedChecks: number;
    readonly since: number;
  } | null = null;
  return poll(site, POLL_MS, term, async () => {
    await untilAborted(health.strict.failed, term);
    const failing = health.strict.failed;
    const period = health.failed;
    const found = term.aborted ? null : await client.locks.find(name);
    if (found === null || term.aborted) return;
    if (found.waiters.length === 0) {
      waiter = null;
      if (!health.failed.aborted || reported === period) return;
      reported = period;
      return listeners.onLastResort();
    }
    if (waiter?.failing !== failing)
      waiter = { failing, failedChecks: health.failedChecks, since: client.clock.now() };
    const checks = Math.min(CHECKS_BESIDE_WAITER, reported === period ? Infinity : health.failuresMax - 1);
    const isOutdone =
      health.failedChecks - waiter.failedChecks >= checks ||
      client.clock.now() - waiter.since >= BESIDE_WAITER_MS_MAX;
    if (isOutdone && health.failed.aborted) listeners.onRelief();
  });
}
