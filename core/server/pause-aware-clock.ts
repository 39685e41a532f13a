/**
 * The clock by which a server judges how long others have been silent: sessions, waiters, holders, members, and clients
 * or followers that fetch something. It runs with the real clock while the server runs. It stops while the server
 * stands still: suspended, without a processor, or held up by a long computation. Messages that arrived meanwhile lie
 * unread in the socket's buffer, or found no room in it.
 *
 * Invariant: it is never faster than the real clock. So a lease that is counted by it does not end before its holder's
 * deadline.
 *
 * What must end at a certain time even if a server stands still goes by the real clock: an injected fault, an election.
 */

import { RESEND_CEILING_MS } from '../base/limits.ts';
import type { Clock, Timer } from '../base/ports.ts';

/** It reads the real clock at least this often. From one reading to the next it counts at most COUNTED_MS_MAX. */
const LOOK_EVERY_MS = 100;
const COUNTED_MS_MAX = 2 * LOOK_EVERY_MS;
/** After a standstill of this length, clients repeat their requests less often than they had announced. */
const LONG_MS_MIN = 1_000;
/** `since` remembers this many standstills. It counts older ones as silence. */
const STANDSTILLS_KEPT = 32;

export class Patience implements Clock {
  readonly #clock: Clock;
  #lookedAt: number;
  #stillMs = 0;
  #standstills: readonly { readonly from: number; readonly until: number }[] = [];
  #wentOnAt = Number.NEGATIVE_INFINITY;
  #timer: Timer;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#lookedAt = clock.now();
    const look = (): Timer =>
      clock.after(LOOK_EVERY_MS, () => {
        this.now();
        this.#timer = look();
      });
    this.#timer = look();
  }

  now(): number {
    const now = this.#clock.now();
    const stillMs = now - this.#lookedAt - COUNTED_MS_MAX;
    this.#lookedAt = now;
    if (stillMs > 0) {
      this.#stillMs += stillMs;
      this.#standstills = [...this.#standstills, { from: now - stillMs, until: now }].slice(
        -STANDSTILLS_KEPT,
      );
      if (stillMs >= LONG_MS_MIN) this.#wentOnAt = now - this.#stillMs;
    }
    return now - this.#stillMs;
  }

  /** The milliseconds that have passed on this clock since `realTime`, a recent time on the real clock. */
  since(realTime: number): number {
    this.now();
    let passedMs = this.#lookedAt - realTime;
    for (const { from, until } of this.#standstills)
      passedMs -= Math.max(0, until - Math.max(from, realTime));
    return passedMs;
  }

  /** When the last long standstill ended, on this clock's scale; -Infinity if there was none. */
  get wentOnAt(): number {
    return this.#wentOnAt;
  }

  after(delayMs: number, callback: () => void): Timer {
    const due = this.now() + delayMs;
    const look = (): void => {
      const leftMs = due - this.now();
      // A remainder below a microsecond comes from rounding. Where only timers move the time, it would never pass.
      if (leftMs < 1e-3) callback();
      else timer = this.#clock.after(Math.max(1, leftMs), look);
    };
    let timer = this.#clock.after(delayMs, look);
    return { cancel: () => timer.cancel() };
  }

  soon(callback: () => void): void {
    this.#clock.soon(callback);
  }

  stop(): void {
    this.#timer.cancel();
  }
}

/** A client that has had no answer for a long time asks again within this time, jitter and a slow line included. */
export const BACK_WITHIN_MS = 1.25 * RESEND_CEILING_MS;
