/**
 * Makes the polls that never end cheap. Waking a process costs more than most checks, so they run on ticks: the
 * multiples of their interval on the machine's clock. Polls with a common tick share one timer and one request.
 */

import type { Clock, Timer } from '../../core/base/ports.ts';
import type { Client, LockInfo } from '../../core/index.ts';
import { tolerate } from './errors.ts';
import { unlessAborted } from './pause.ts';
import type { Site } from './resource.ts';

/** A timer that fires this much early must not wait for the same tick again. */
const EARLY_MS_MAX = 5;

const nextTickAt = (clock: Clock, intervalMs: number): number =>
  (Math.floor((clock.now() + EARLY_MS_MAX) / intervalMs) + 1) * intervalMs;

export const msUntilTick = (clock: Clock, intervalMs: number): number =>
  Math.max(0, nextTickAt(clock, intervalMs) - clock.now());

interface Tick {
  readonly reached: Promise<void>;
  readonly timer: Timer;
  waiters: number;
}

const ticksByClock = new WeakMap<Clock, Map<number, Tick>>();

/** Waits for up to `intervalMs`, or until `signal` is aborted. */
export async function nextTick(clock: Clock, intervalMs: number, signal: AbortSignal): Promise<void> {
  const ticks = ticksByClock.get(clock) ?? new Map<number, Tick>();
  const atMs = nextTickAt(clock, intervalMs);
  let tick = ticks.get(atMs);
  if (tick === undefined) {
    const { promise, resolve } = Promise.withResolvers<void>();
    tick = { reached: promise, timer: clock.after(Math.max(0, atMs - clock.now()), resolve), waiters: 0 };
    ticksByClock.set(clock, ticks.set(atMs, tick));
  }
  tick.waiters++;
  await unlessAborted(tick.reached, signal);
  if (--tick.waiters > 0) return;
  tick.timer.cancel();
  ticks.delete(atMs);
}

/** Calls `step` now, and then on each tick until `signal` is aborted. After an error, the next step is the retry. */
export async function pollOnTicks(
  site: Site,
  intervalMs: number | (() => number),
  signal: AbortSignal,
  step: () => Promise<void>,
): Promise<void> {
  while (!signal.aborted) {
    await step().catch(tolerate(site));
    await nextTick(site.client.clock, typeof intervalMs === 'number' ? intervalMs : intervalMs(), signal);
  }
}

const unsentReads = new WeakMap<Client, { readonly names: string[]; readonly locks: Promise<LockInfo[]> }>();

/**
 * Like `client.locks.find`, but the calls in one turn of the event loop share a request. That is sent after the last
 * of them, so no result is stale. Unlike a read of a key, it lets the cluster stay idle.
 */
export async function readLock(client: Client, name: string): Promise<LockInfo | null> {
  let read = unsentReads.get(client);
  if (read === undefined) {
    const names: string[] = [];
    const locks = new Promise<void>((resolve) => client.clock.soon(resolve)).then(() => {
      unsentReads.delete(client);
      return client.locks.findMany(names);
    });
    read = { names, locks };
    unsentReads.set(client, read);
  }
  read.names.push(name);
  return (await read.locks).find(({ lock }) => lock === name) ?? null;
}
