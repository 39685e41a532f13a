/** Checks, in a healthy cluster, that a free worker gets a due job within a bound, and that no job runs before its delay. */

import type { Events } from '../world/events.ts';

/** A worker may leave a slot empty for up to 10 s here, while it prepares to run a suspect or begins to. */
const WAIT_MS_MAX = { idleWorker: 5_000, freeSlot: 13_000 };
/** A delay passes on a server's clock, which may be fast. */
const DRIFT = 0.99;
/** A worker that has only failed, this often, is meant to hold back. */
const FAILURES_MAX = 3;

interface Settings {
  readonly retryDelayMs: number;
  readonly ttlMs: number;
}

interface World {
  readonly events: Events;
  fail(problem: string): void;
}

export interface WatchedWorker {
  readonly concurrency: number;
  readonly running: Set<number>;
  /** When it last started or ended a job. */
  changedAt: number;
  failures: number;
  hasSucceeded: boolean;
}

export class QueueFairness {
  readonly #world: World;
  readonly #settings: Settings;
  readonly #workers = new Set<WatchedWorker>();
  /** The jobs that are known to wait, each with the time from which it may run. */
  readonly #dueAt: Map<number, number>;
  readonly #attempts = new Map<number, number>();
  /** The end of the delay of each failure that its worker is still recording. A crash may prevent that. */
  readonly #failing = new Map<number, number>();
  /** When the locks of the last worker that crashed have expired. */
  #recoveredAt = 0;

  constructor(world: World, jobs: number, settings: Settings) {
    this.#world = world;
    this.#settings = settings;
    this.#dueAt = new Map(Array.from({ length: jobs }, (_, offset) => [offset, 0]));
  }

  get #now(): number {
    return this.#world.events.now;
  }

  onJoined(concurrency: number): WatchedWorker {
    const worker = {
      concurrency,
      running: new Set<number>(),
      changedAt: this.#now,
      failures: 0,
      hasSucceeded: false,
    };
    this.#workers.add(worker);
    return worker;
  }

  onStarted(worker: WatchedWorker, offset: number, attempt: number): void {
    const earlyMs = (this.#dueAt.get(offset) ?? 0) - this.#now;
    if (earlyMs > 0)
      this.#world.fail(`job ${offset} runs ${Math.round(earlyMs)} ms before the end of its delay`);
    this.#dueAt.delete(offset);
    this.#failing.delete(offset);
    this.#attempts.set(offset, attempt);
    worker.running.add(offset);
    worker.changedAt = this.#now;
  }

  onFailing(offset: number): void {
    const delayMs = this.#settings.retryDelayMs * 2 ** ((this.#attempts.get(offset) as number) - 1);
    this.#failing.set(offset, this.#now + DRIFT * delayMs);
  }

  onFailed(worker: WatchedWorker, offset: number, isParked: boolean): void {
    const dueAt = this.#failing.get(offset);
    if (!isParked && dueAt !== undefined) this.#dueAt.set(offset, dueAt);
    if (!worker.running.delete(offset)) return;
    worker.changedAt = this.#now;
    worker.failures += 1;
  }

  onCommitted(worker: WatchedWorker, offset: number): void {
    worker.running.delete(offset);
    worker.changedAt = this.#now;
    worker.hasSucceeded = true;
  }

  onCrashed(worker: WatchedWorker): void {
    this.#workers.delete(worker);
    this.#recoveredAt = this.#now + this.#settings.ttlMs;
  }

  /** A job that `wasLost` with its worker may need an idle worker, and one that `wasSuspect` then keeps it to itself. */
  checkProgress(wasLost: (offset: number) => boolean, wasSuspect: (offset: number) => boolean): void {
    const workers = [...this.#workers];
    const isRunning = (offset: number): boolean => workers.some(({ running }) => running.has(offset));
    const lost = [...this.#attempts.keys()].filter((offset) => wasLost(offset) && !isRunning(offset));
    for (const { running, concurrency, changedAt, failures, hasSucceeded } of workers) {
      if (running.size >= concurrency || [...running].some(wasSuspect)) continue;
      if (!hasSucceeded && failures >= FAILURES_MAX) continue;
      const isIdle = running.size === 0;
      for (const offset of [...this.#dueAt.keys(), ...lost]) {
        const waitedMs = this.#now - Math.max(this.#dueAt.get(offset) ?? 0, changedAt, this.#recoveredAt);
        if (waitedMs > WAIT_MS_MAX[isIdle ? 'idleWorker' : 'freeSlot'] && (isIdle || !wasLost(offset)))
          this.#world.fail(`job ${offset} has been due for ${Math.round(waitedMs)} ms beside a free worker`);
      }
    }
  }
}
