/**
 * Timers that detect a machine suspend. During a suspend the monotonic clock and timers stop, but leases keep expiring
 * on the servers.
 */

import type { Clock, Timer } from './ports.ts';

/** How often to check for a suspend. A timer that is due sooner runs without the check. */
export const SUSPEND_POLL_MS = 1_000;
/** A shorter difference may come from rounding by the system's clocks. */
const SLEPT_MS_MIN = 2_000;

/** Whether the machine has slept since `clock.sleptMs` returned `sleptMsBefore`. */
export const hasSleptSince = (clock: Clock, sleptMsBefore: number): boolean =>
  (clock.sleptMs?.() ?? sleptMsBefore) - sleptMsBefore > SLEPT_MS_MIN;

/**
 * Returns a function like `clock.now` whose time also runs while the machine is suspended, as the servers' time does.
 * Use it for a duration that a server compares with its own clock.
 */
export function timeWithSuspends(clock: Clock): () => number {
  let lastSleptMs = clock.sleptMs?.() ?? 0;
  let suspendedMs = 0;
  return () => {
    const sleptMs = clock.sleptMs?.() ?? 0;
    if (sleptMs - lastSleptMs > SLEPT_MS_MIN) suspendedMs += sleptMs - lastSleptMs;
    lastSleptMs = sleptMs;
    return clock.now() + suspendedMs;
  };
}

/** Calls back once: after `delayMs`, or about a second after the machine resumes from a suspend. */
export function afterDelayOrWake(clock: Clock, delayMs: number, callback: () => void): Timer {
  if (delayMs <= SUSPEND_POLL_MS || clock.sleptMs === undefined) return clock.after(delayMs, callback);
  const sleptMsBefore = clock.sleptMs();
  const dueAt = clock.now() + delayMs;
  let timer: Timer;
  const wait = (): void => {
    timer = clock.after(Math.min(SUSPEND_POLL_MS, dueAt - clock.now()), poll);
  };
  const poll = (): void => {
    if (hasSleptSince(clock, sleptMsBefore) || clock.now() >= dueAt) callback();
    else wait();
  };
  wait();
  return { cancel: () => timer.cancel() };
}
