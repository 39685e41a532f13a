/**
 * What a client remembers of a queue between its workers' steps. Deadlines are measured here, on one clock, so they need
 * no writes.
 *
 * Invariant: all of it may be lost at any time. That costs a turn or restarts a wait, and never affects a result.
 */

import { completedCount, type OpenJob, type QueueView, startedCount, WORKERS_MAX } from './layout.ts';
import { SlotMemory } from './reservations.ts';
import { WorkerHealth } from './worker-health.ts';

/** A gateway serves any number of queues, and forgets the one that it has not used for longest. */
const REMEMBERED_QUEUES_MAX = 256;

export class WorkerMemory {
  readonly health: WorkerHealth;
  readonly slots = new Map<number, SlotMemory>();
  name = '';
  /** Its last wait for its running jobs, after which it could run a suspect. `revision` is that of the wait's start. */
  drain: { readonly untilMs: number; readonly lengthMs: number; readonly revision: number } | null = null;

  constructor(token: number) {
    this.health = new WorkerHealth(token);
  }

  slot(slot: number): SlotMemory {
    const memory = this.slots.get(slot) ?? new SlotMemory();
    this.slots.set(slot, memory);
    return memory;
  }

  /** Makes each slot take a turn for its next job. */
  forgetReservations(): void {
    for (const slot of this.slots.values()) slot.reserved = [];
  }
}

const versionOf = ({ offset, revision }: OpenJob): string => `${offset}.${revision}`;

export class QueueMemory {
  /** When the client last saw that a job had been completed. */
  progressAtMs = 0;
  /** When it last saw that a new job had been started. */
  startedAtMs = Number.NEGATIVE_INFINITY;
  /** The number of the queue's workers in the last view. */
  workerCount: number | null = null;
  /** The number of its jobs that had a key. */
  jobCount: number | null = null;
  readonly #workers = new Map<number, WorkerMemory>();
  #completed: number | null = null;
  #started: number | null = null;
  #seenAtMs = new Map<string, number>();

  worker(token: number): WorkerMemory {
    const memory = this.#workers.get(token) ?? new WorkerMemory(token);
    this.#workers.set(token, memory);
    // A client that only ends attempts reads no view that would show which workers have left.
    if (this.#workers.size > WORKERS_MAX) this.forget(this.#workers.keys().next().value as number);
    return memory;
  }

  forget(token: number): void {
    this.#workers.delete(token);
  }

  /** `timed` are the jobs for which `seenAtMs` will be called. */
  observe(view: QueueView, timed: readonly OpenJob[], nowMs: number): void {
    for (const token of this.#workers.keys()) if (!view.workers.has(token)) this.forget(token);
    this.workerCount = view.workers.size;
    this.jobCount = view.jobs.length;
    const completed = completedCount(view);
    if (completed !== this.#completed) this.progressAtMs = nowMs;
    this.#completed = completed;
    const started = startedCount(view);
    if (started !== (this.#started ?? started)) this.startedAtMs = nowMs;
    this.#started = started;
    this.#seenAtMs = new Map(timed.map(versionOf).map((id) => [id, this.#seenAtMs.get(id) ?? nowMs]));
  }

  /** Since when the job has been among the timed ones, without a change. */
  seenAtMs(job: OpenJob): number {
    return this.#seenAtMs.get(versionOf(job)) as number;
  }
}

export class QueueMemories {
  readonly #queues = new Map<string, QueueMemory>();

  of(prefix: string): QueueMemory {
    const queues = this.#queues;
    const memory = queues.get(prefix) ?? new QueueMemory();
    queues.delete(prefix);
    queues.set(prefix, memory);
    if (queues.size > REMEMBERED_QUEUES_MAX) queues.delete(queues.keys().next().value as string);
    return memory;
  }
}
