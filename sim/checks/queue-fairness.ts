/** Checks, in a healthy cluster, that a free worker gets a due job within a bound, and that no job runs before its delay. */

import type { Events } from '../world/events.ts';

/** A worker may leave a slot empty for up to 10 s here, while it prepares to run a suspect or begins to. */
const WAIT_MS_MAX = { idleWorker: 5_000, freeSlot: 13_000 };
/** A delay passes on a server's clock, which may be fast. */
const DRIFT = 0.99;
/** The first and the longest wait of a worker that may be broken, before it retries a job that another has not tried. */
const PROBE_MS = { min: 10_000, max: 600_000 };
/** A job that starts just after a failure may have been claimed before it. */
const REORDERING_MS = 50;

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
  /** The start of each running job, by its offset. */
  readonly running: Map<number, number>;
  /** When each job last failed on it. */
  readonly failedAt: Map<number, number>;
  /** When it last started or ended a job. */
  changedAt: number;
  /** The latest start of a job that has succeeded. */
  healthyAt: number;
  /** How often it has retried its own failures since its last success. */
  retries: number;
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
  #committedAt = 0;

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
      running: new Map<number, number>(),
      failedAt: new Map<number, number>(),
      changedAt: this.#now,
      healthyAt: 0,
      retries: 0,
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
    worker.running.set(offset, this.#now);
    if (worker.failedAt.has(offset)) worker.retries += 1;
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
    worker.failedAt.set(offset, this.#now);
  }

  onCommitted(worker: WatchedWorker, offset: number): void {
    worker.healthyAt = Math.max(worker.healthyAt, worker.running.get(offset) ?? 0);
    worker.running.delete(offset);
    worker.changedAt = this.#now;
    worker.retries = 0;
    this.#committedAt = this.#now;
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
    for (const worker of workers) {
      const { running, concurrency, changedAt } = worker;
      if (running.size >= concurrency || [...running.keys()].some(wasSuspect)) continue;
      const isIdle = running.size === 0;
      for (const offset of [...this.#dueAt.keys(), ...lost]) {
        const dueAt = Math.max(this.#dueAt.get(offset) ?? 0, changedAt, this.#recoveredAt);
        const waitedMs = this.#now - this.#admittedAt(worker, offset, dueAt);
        if (waitedMs > WAIT_MS_MAX[isIdle ? 'idleWorker' : 'freeSlot'] && (isIdle || !wasLost(offset)))
          this.#world.fail(`job ${offset} has been due for ${Math.round(waitedMs)} ms beside a free worker`);
      }
    }
  }

  /** A worker that has had no success since it failed a job leaves it to those that have not tried it, for a time. */
  #admittedAt({ failedAt, healthyAt, retries }: WatchedWorker, offset: number, dueAt: number): number {
    const mayBeBroken = healthyAt <= (failedAt.get(offset) ?? Number.NEGATIVE_INFINITY) + REORDERING_MS;
    if (!mayBeBroken || [...this.#workers].every((other) => other.failedAt.has(offset))) return dueAt;
    return Math.max(dueAt, this.#committedAt) + Math.min(PROBE_MS.max, PROBE_MS.min * 2 ** retries);
  }
}
