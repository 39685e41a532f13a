/** Decides, for one view of a queue, which jobs are due, and which worker may take which. */

import {
  FAILURES_BEFORE_THROTTLE,
  STREAK_EXPIRY_MS,
  streakOf,
  THROTTLE_INTERVAL_MS,
} from './failure-streak.ts';
import { type FailureStreak, isUnstarted, type OpenJob, type QueueView } from './layout.ts';
import type { QueueMemory } from './memory.ts';
import { RESERVATION_MS, reservationsOf } from './reservations.ts';
import { isolationMs, isSuspect } from './suspects.ts';
import { PREFERENCE_MS } from './worker-health.ts';

/** No new job is started while this many wait for their retry. That bounds the queue's keys, which each turn reads. */
export const DELAYED_JOBS_MAX = 1_000;
/** How long a worker first leaves its free slots empty, so that its running jobs end and it can run a suspect. */
export const DRAIN_MS = 5_000;

export class Admission {
  readonly view: QueueView;
  /** The waiting jobs that are neither delayed nor reserved. */
  readonly due: readonly OpenJob[];
  readonly reservations: ReturnType<typeof reservationsOf>;
  readonly streak: FailureStreak;
  /** The earliest time at which one of the decisions so far would change by itself. */
  changesAtMs = Number.POSITIVE_INFINITY;
  readonly #memory: QueueMemory;
  readonly #nowMs: number;
  readonly #delayedCount: number;
  /** The workers to which the plan gives a job that they have failed, without a success since. Each gets only one. */
  readonly #probing = new Set<number>();
  #hasPlannedStart = false;

  constructor(view: QueueView, memory: QueueMemory, nowMs: number, hasSingleAttempt: boolean) {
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
    const isNewBatch = view.jobs.length === 0 && nowMs >= memory.startedAtMs + STREAK_EXPIRY_MS;
    this.streak = streakOf(view, hasSingleAttempt || isNewBatch);
    this.due = timed.filter((job) => this.#hasPassed(this.#dueAtMs(job)));
    this.#delayedCount = waiting.length - reserved.size - this.due.length;
  }

  /** Whether some worker could take one of the jobs that have a key. */
  get hasOpenWork(): boolean {
    return this.due.length > 0 || this.reservations.size > 0;
  }

  get isThrottled(): boolean {
    return this.streak.failures >= FAILURES_BEFORE_THROTTLE;
  }

  /** Whether the throttle allows a further first attempt. */
  get admitsStart(): boolean {
    if (!this.isThrottled) return true;
    return !this.#hasPlannedStart && this.#hasPassed(this.#memory.startedAtMs + THROTTLE_INTERVAL_MS);
  }

  hasOpenWorkFor(token: number): boolean {
    if (this.isHeld(token)) return false;
    return (
      (this.reservations.size > 0 && this.admitsStart) || this.due.some((job) => this.admits(token, job))
    );
  }

  admits(token: number, job: OpenJob): boolean {
    if (isUnstarted(job) && !this.admitsStart) return false;
    return this.#mayRetry(token, job) && (!isSuspect(job) || this.#runningOn(token).length === 0);
  }

  /** Whether the worker may start a job that has no key yet. */
  admitsNew(token: number): boolean {
    if (!this.admitsStart) return false;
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

  /** `job` is null if it has no key yet. */
  onPlanned(token: number, job: OpenJob | null): void {
    this.#hasPlannedStart ||= job === null || isUnstarted(job);
    if (job === null) return;
    const worker = this.#memory.worker(token);
    if (this.#prefersAnother(token, job) && !worker.health.hasRecoveredFrom(job)) this.#probing.add(token);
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
    const { health } = this.#memory.worker(token);
    const dueAtMs = this.#dueAtMs(job);
    if (health.hasRecoveredFrom(job)) return this.#hasPassed(dueAtMs + PREFERENCE_MS);
    return !this.#probing.has(token) && this.#hasPassed(health.probeAtMs(dueAtMs, this.#memory.progressAtMs));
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
