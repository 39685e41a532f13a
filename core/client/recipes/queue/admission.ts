/** Decides, for one view of a queue, which jobs are due, and which worker may take which. */

import type { OpenJob, QueueView } from './layout.ts';
import type { QueueMemory } from './memory.ts';
import { RESERVATION_MS, reservationsOf } from './reservations.ts';
import { isolationMs, isSuspect } from './suspects.ts';

/** No new job is started while this many wait for their retry. That bounds the queue's keys, which each turn reads. */
export const DELAYED_JOBS_MAX = 1_000;
/** How long a worker first leaves its free slots empty, so that its running jobs end and it can run a suspect. */
export const DRAIN_MS = 5_000;

export class Admission {
  readonly view: QueueView;
  /** The waiting jobs that are neither delayed nor reserved. */
  readonly due: readonly OpenJob[];
  readonly reservations: ReturnType<typeof reservationsOf>;
  /** The earliest time at which one of the decisions so far would change by itself. */
  changesAtMs = Number.POSITIVE_INFINITY;
  readonly #memory: QueueMemory;
  readonly #nowMs: number;
  readonly #delayedCount: number;
  /** The failing workers to which the plan gives a job that they have failed. Each gets only one. */
  readonly #probing = new Set<number>();

  constructor(view: QueueView, memory: QueueMemory, nowMs: number) {
    this.view = view;
    this.#memory = memory;
    this.#nowMs = nowMs;
    this.reservations = reservationsOf(view);
    const slots = [...this.reservations.values()];
    const reserved = new Set(slots.flat());
    const waiting = view.jobs.filter(({ isRunning }) => !isRunning);
    const timed = waiting.filter((job) => !job.isDelayed && !reserved.has(job));
    const isolated = view.jobs.filter((job) => job.isRunning && isSuspect(job));
    memory.observe(view, [...timed, ...isolated, ...slots.map(([first]) => first)], nowMs);
    this.due = timed.filter((job) => this.#hasPassed(this.#dueAtMs(job)));
    this.#delayedCount = waiting.length - reserved.size - this.due.length;
  }

  /** Whether some worker could take one of the jobs that have a key. */
  get hasOpenWork(): boolean {
    return this.due.length > 0 || this.reservations.size > 0;
  }

  hasOpenWorkFor(token: number): boolean {
    return (
      !this.isHeld(token) && (this.reservations.size > 0 || this.due.some((job) => this.admits(token, job)))
    );
  }

  admits(token: number, job: OpenJob): boolean {
    return this.#mayRetry(token, job) && (!isSuspect(job) || this.#runningOn(token).length === 0);
  }

  /** Whether the worker may start a job that has no key yet. */
  admitsNew(token: number): boolean {
    return this.#delayedCount + this.due.filter((job) => !this.admits(token, job)).length < DELAYED_JOBS_MAX;
  }

  /** Whether the worker's free slots must stay empty, because it runs a suspect or prepares to run one. */
  isHeld(token: number): boolean {
    const worker = this.#memory.worker(token);
    const running = this.#runningOn(token);
    const isNeeded =
      running.length > 0 && this.due.some((job) => isSuspect(job) && this.#mayRetry(token, job));
    const last = worker.drain;
    if (!isNeeded) worker.drain = null;
    // A slow job must not stop the other slots. So the next, longer wait begins only after that job has ended.
    else if (last === null || running.every(({ revision }) => revision > last.revision)) {
      const lengthMs = last === null ? DRAIN_MS : last.lengthMs * (this.#nowMs < last.untilMs ? 1 : 2);
      worker.drain = { untilMs: this.#nowMs + lengthMs, lengthMs, revision: this.view.snapshot.revision };
    }
    const isHeld =
      running.some((job) => this.#isIsolated(job)) ||
      (worker.drain !== null && !this.#hasPassed(worker.drain.untilMs));
    if (isHeld) worker.forgetReservations();
    return isHeld;
  }

  /** Whether the slot whose next reserved job this is has left, or is busy with a slow job. */
  isAbandoned(first: OpenJob): boolean {
    const hasLeft = !this.view.workers.has(first.value.reservedFor as number);
    return hasLeft || this.#nowMs >= this.#memory.seenAtMs(first) + RESERVATION_MS;
  }

  onPlanned(token: number, job: OpenJob): void {
    const worker = this.#memory.worker(token);
    if (worker.health.isFailing && this.#prefersAnother(token, job)) this.#probing.add(token);
    if (isSuspect(job)) worker.forgetReservations();
  }

  onCommitted(): void {
    for (const token of this.#probing) this.#memory.worker(token).health.onProbe(this.#nowMs);
  }

  #isIsolated(job: OpenJob): boolean {
    return isSuspect(job) && !this.#hasPassed(this.#memory.seenAtMs(job) + isolationMs(job));
  }

  #mayRetry(token: number, job: OpenJob): boolean {
    if (!this.#prefersAnother(token, job)) return true;
    if (this.#probing.has(token)) return false;
    const memory = this.#memory;
    return this.#hasPassed(memory.worker(token).health.retryAtMs(this.#dueAtMs(job), memory.progressAtMs));
  }

  #prefersAnother(token: number, { value: { failedOn } }: OpenJob): boolean {
    return (
      failedOn.includes(token) && [...this.view.workers.keys()].some((other) => !failedOn.includes(other))
    );
  }

  #runningOn(token: number): OpenJob[] {
    return this.view.jobs.filter(({ isRunning, value }) => isRunning && value.token === token);
  }

  #dueAtMs(job: OpenJob): number {
    return this.#memory.seenAtMs(job) + (job.value.delayMs ?? 0);
  }

  #hasPassed(atMs: number): boolean {
    if (atMs > this.#nowMs) this.changesAtMs = Math.min(this.changesAtMs, atMs);
    return atMs <= this.#nowMs;
  }
}
