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

interface Waiting {
  readonly ask: () => void;
  /** Ends the wait at the request's deadline, which may come before its turn. */
  timer: Timer | null;
}

export interface Turn {
  /** The delay before the `probes`th consecutive unsuccessful probe, starting at 1. */
  readonly pauseMs: (asked: number) => number;
  /** `retry` is called after this time at the latest. */
  readonly withinMs: number;
  /** True if the request has already waited. It retries at once, unless another request has just probed. */
  readonly hasWaited?: boolean;
}

export class RetryQueue {
  /** The waiting requests, in the order in which they will probe. */
  readonly #waiting = new Set<Waiting>();
  #turn: Timer | null = null;
  #asked = 0;
  #askedAt = Number.NEGATIVE_INFINITY;

  get isEmpty(): boolean {
    return this.#waiting.size === 0;
  }

  /** Calls `retry` once: on its turn, at its deadline, or on `resumeAll`. */
  wait(clock: Clock, { pauseMs, withinMs, hasWaited = false }: Turn, ask: () => void): Timer {
    const waiting: Waiting = { ask, timer: null };
    if (Number.isFinite(withinMs))
      waiting.timer = clock.after(Math.max(0, withinMs), () => this.#go(waiting));
    this.#waiting.add(waiting);
    const pausedMs = hasWaited ? clock.now() - this.#askedAt : 0;
    if (this.#turn === null) this.#arm(clock, pauseMs, pausedMs);
    return { cancel: () => this.#leave(waiting) };
  }

  #arm(clock: Clock, pauseMs: Turn['pauseMs'], pausedMs = 0): void {
    this.#turn = clock.after(Math.max(0, pauseMs(this.#asked + 1) - pausedMs), () => {
      this.#turn = null;
      const [next] = this.#waiting;
      if (next === undefined) return;
      this.#asked += 1;
      this.#askedAt = clock.now();
      this.#go(next);
      // The probe may never get a response, so schedule the next one now.
      if (this.#turn === null && this.#waiting.size > 0) this.#arm(clock, pauseMs);
    });
  }

  #leave(waiting: Waiting): void {
    waiting.timer?.cancel();
    this.#waiting.delete(waiting);
    if (this.#waiting.size > 0) return;
    this.#turn?.cancel();
    this.#turn = null;
  }

  #go(waiting: Waiting): void {
    this.#leave(waiting);
    waiting.ask();
  }

  /** Resumes all waiting requests, because a leader has responded or the client has discovered another server. */
  found(): void {
    this.#asked = 0;
    for (const waiting of [...this.#waiting]) this.#go(waiting);
  }
}
