/**
 * The clock port over CLOCK_MONOTONIC. All processes of one machine share this clock, so their times can be compared.
 *
 * A pending timer keeps the process alive, so the code that starts a timer must cancel it. A timer may fire late, never
 * early.
 */

import { uptime } from 'node:os';
import type { Clock, Timer } from '../base/ports.ts';
import { clearTimeout, hrtime, setImmediate, setTimeout } from './real-timers.ts';

/** Avoids `hrtime.bigint`, which takes twice as long: each request reads the clock several times. */
const now = (): number => {
  const time = hrtime();
  return time[0] * 1e3 + time[1] / 1e6;
};

/** The longest delay that setTimeout takes. With a longer one Node would call back at once. */
const DELAY_MAX_MS = 2 ** 31 - 1;

/** From this delay on, a timer waits a millisecond longer. Otherwise every second one would wake the process twice. */
const PADDED_DELAY_MS_MIN = 20;

/** A timer that is cheap to create and cancel: each request has several, and most are cancelled soon. */
class NodeTimer implements Timer {
  readonly #dueAt: number;
  readonly #callback: () => void;
  #timeout: NodeJS.Timeout;

  constructor(delayMs: number, callback: () => void) {
    this.#dueAt = now() + delayMs;
    this.#callback = callback;
    this.#timeout = this.#start(delayMs);
  }

  #start(remainingMs: number): NodeJS.Timeout {
    const delayMs = Math.ceil(remainingMs) + (remainingMs >= PADDED_DELAY_MS_MIN ? 1 : 0);
    return setTimeout(NodeTimer.#fire, Math.min(Math.max(delayMs, 0), DELAY_MAX_MS), this);
  }

  /** libuv rounds its loop time down, so it may call up to a millisecond early. The timer then waits for the rest. */
  static #fire(timer: NodeTimer): void {
    const remainingMs = timer.#dueAt - now();
    if (remainingMs > 0) timer.#timeout = timer.#start(remainingMs);
    else timer.#callback();
  }

  cancel(): void {
    clearTimeout(this.#timeout);
  }
}

/**
 * How long the uptime is cached. Reading it costs as much as many requests, and every long-held lock polls it each
 * second.
 */
const UPTIME_CACHE_MS = 100;
let suspendedTime = { at: Number.NEGATIVE_INFINITY, ms: 0 };

export const nodeClock: Clock = {
  now,
  after(delayMs, callback) {
    return new NodeTimer(delayMs, callback);
  },
  soon(callback) {
    setImmediate(callback);
  },
  // The uptime includes the time spent suspended (CLOCK_BOOTTIME). Its resolution is 0.01 s or 1 s.
  sleptMs() {
    const at = now();
    if (at - suspendedTime.at >= UPTIME_CACHE_MS) suspendedTime = { at, ms: uptime() * 1e3 - at };
    return suspendedTime.ms;
  },
};
