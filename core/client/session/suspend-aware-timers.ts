/**
 * Timers that detect a machine suspend. During a suspend the monotonic clock and timers stop, but leases keep expiring
 * on the servers.
 */

import type { Clock, Timer } from '../../base/ports.ts';

/** How often to check for a suspend. A timer that is due sooner runs without the check. */
const POLL_MS = 1_000;
/** A shorter difference may come from rounding by the system's clocks. */
const SLEPT_MS_MIN = 2_000;

/** Whether the machine has slept since `clock.sleptMs` returned `before`. */
export const hasSleptSince = (clock: Clock, before: number): boolean =>
  (clock.sleptMs?.() ?? before) - before > SLEPT_MS_MIN;

/** Calls back once: after `delayMs`, or about a second after the machine resumes from a suspend. */
export function afterOrResume(clock: Clock, delayMs: number, callback: () => void): Timer {
  if (delayMs <= POLL_MS || clock.sleptMs === undefined) return clock.after(delayMs, callback);
  const before = clock.sleptMs();
  const due = clock.now() + delayMs;
  let timer: Timer;
  const wait = (): void => {
    timer = clock.after(Math.min(POLL_MS, due - clock.now()), poll);
  };
  const poll = (): void => {
    if (hasSleptSince(clock, before) || clock.now() >= due) callback();
    else wait();
  };
  wait();
  return { cancel: () => timer.cancel() };
}
