/**
 * Serializes the retries of one client's requests while there is no leader or no server responds.
 *
 * One request probes at a time, because its result applies to all. If hundreds of blocked acquires retried
 * independently, they would keep slow servers too busy to elect a leader. Once a leader responds, all requests resume
 * together and share datagrams.
 *
 * Invariant: while any request waits, a probe is scheduled.
 */

import type { Clock, Timer } from '../../base/ports.ts';

interface Waiter {
  readonly retry: () => void;
  /** Ends the wait at the request's deadline, which may come before its turn. */
  timer: Timer | null;
}

export interface Turn {
  /** The delay before the `probes`th consecutive unsuccessful probe, starting at 1. */
  readonly delayMs: (probes: number) => number;
  /** `retry` is called after this time at the latest. */
  readonly withinMs: number;
  /** True if the request has already waited. It retries at once, unless another request has just probed. */
  readonly hasWaited?: boolean;
}

export class RetryQueue {
  /** The waiting requests, in the order in which they will probe. */
  readonly #waiters = new Set<Waiter>();
  #probeTimer: Timer | null = null;
  #probes = 0;
  #probedAt = Number.NEGATIVE_INFINITY;

  get isEmpty(): boolean {
    return this.#waiters.size === 0;
  }

  /** Calls `retry` once: on its turn, at its deadline, or on `resumeAll`. */
  wait(clock: Clock, { delayMs, withinMs, hasWaited = false }: Turn, retry: () => void): Timer {
    const waiter: Waiter = { retry, timer: null };
    if (Number.isFinite(withinMs))
      waiter.timer = clock.after(Math.max(0, withinMs), () => this.#resume(waiter));
    this.#waiters.add(waiter);
    const waitedMs = hasWaited ? clock.now() - this.#probedAt : 0;
    if (this.#probeTimer === null) this.#scheduleProbe(clock, delayMs, waitedMs);
    return { cancel: () => this.#remove(waiter) };
  }

  #scheduleProbe(clock: Clock, delayMs: Turn['delayMs'], waitedMs = 0): void {
    this.#probeTimer = clock.after(Math.max(0, delayMs(this.#probes + 1) - waitedMs), () => {
      this.#probeTimer = null;
      const [next] = this.#waiters;
      if (next === undefined) return;
      this.#probes += 1;
      this.#probedAt = clock.now();
      this.#resume(next);
      // The probe may never get a response, so schedule the next one now.
      if (this.#probeTimer === null && this.#waiters.size > 0) this.#scheduleProbe(clock, delayMs);
    });
  }

  #remove(waiter: Waiter): void {
    waiter.timer?.cancel();
    this.#waiters.delete(waiter);
    if (this.#waiters.size > 0) return;
    this.#probeTimer?.cancel();
    this.#probeTimer = null;
  }

  #resume(waiter: Waiter): void {
    this.#remove(waiter);
    waiter.retry();
  }

  /** Resumes all waiting requests, because a leader has responded or the client has discovered another server. */
  resumeAll(): void {
    this.#probes = 0;
    if (this.isEmpty) return;
    for (const waiter of [...this.#waiters]) this.#resume(waiter);
  }
}
