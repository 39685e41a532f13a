/**
 * Lets the requests of one client take turns in asking, while there is no leader or no server answers.
 *
 * One request asks at a time, because its answer serves them all. If hundreds of waiting locks each asked for
 * themselves, they would keep slow servers too busy to elect a leader or to answer. Once a leader answers, all requests
 * go on together and share datagrams.
 *
 * Invariant: while any request waits, one of them will ask.
 */

import type { Clock, Timer } from '../../base/ports.ts';

interface Waiting {
  readonly ask: () => void;
  /** Ends the wait when the request's own time is over, which may be before its turn. */
  timer: Timer | null;
}

export interface Turn {
  /** The pause before the `asked`th question in a row (from 1) that stays in vain, in milliseconds. */
  readonly pauseMs: (asked: number) => number;
  /** `ask` is called after this time at the latest, in milliseconds. */
  readonly withinMs: number;
  /** True: the request has already paused. It asks at once, unless another one has just asked. */
  readonly hasPaused?: boolean;
}

export class LeaderSearch {
  /** The waiting requests, in the order in which they will ask. */
  readonly #waiting = new Set<Waiting>();
  #turn: Timer | null = null;
  #asked = 0;
  #askedAt = Number.NEGATIVE_INFINITY;

  get isEmpty(): boolean {
    return this.#waiting.size === 0;
  }

  /** Calls `ask` once: when its turn comes, when its time is over, or at `found`. */
  wait(clock: Clock, { pauseMs, withinMs, hasPaused = false }: Turn, ask: () => void): Timer {
    const waiting: Waiting = { ask, timer: null };
    if (Number.isFinite(withinMs))
      waiting.timer = clock.after(Math.max(0, withinMs), () => this.#go(waiting));
    this.#waiting.add(waiting);
    const pausedMs = hasPaused ? clock.now() - this.#askedAt : 0;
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
      // The request that asks may get no answer at all, so the next turn is planned now.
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

  /** A leader has answered, or the client has learnt of another server. So all waiting requests go on. */
  found(): void {
    this.#asked = 0;
    for (const waiting of [...this.#waiting]) this.#go(waiting);
  }
}
