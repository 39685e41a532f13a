/** Checks that each job of a work queue runs on one worker at a time, and ends exactly once: committed or parked. */

import { QUEUES_PREFIX } from '../../core/client/recipes/queue/layout.ts';
import type { Machine } from '../../core/state-machine/machine.ts';

export const QUEUE = 'render';
export const QUEUE_ATTEMPTS = 2;

/** The key that a job's result increments. */
export const resultKey = (offset: number): string => `worked/${offset}`;

export class QueueGuarantees {
  readonly #fail: (problem: string) => void;
  /** The attempts in progress. Each reports whether its worker still holds its lock. */
  readonly #running = new Set<{ readonly offset: number; isValid(): boolean }>();
  readonly #acknowledged = new Set<number>();
  #listings = 0;
  #parked: readonly number[] = [];

  constructor(fail: (problem: string) => void) {
    this.#fail = fail;
  }

  /** Returns the function to call when the handler ends. */
  onStarted(offset: number, attempt: number, isValid: () => boolean): () => void {
    if (attempt > QUEUE_ATTEMPTS) this.#fail(`job ${offset} has attempt ${attempt}`);
    if (isValid() && this.#acknowledged.has(offset)) this.#fail(`job ${offset} runs after its commit`);
    if (isValid() && [...this.#running].some((other) => other.offset === offset && other.isValid()))
      this.#fail(`job ${offset} runs on two workers at once`);
    const run = { offset, isValid };
    this.#running.add(run);
    return () => this.#running.delete(run);
  }

  onCommitted(offset: number): void {
    this.#acknowledged.add(offset);
  }

  /** Each process lists the parked jobs after it has drained the queue, so the listing that starts last is final. */
  async recordParked(jobs: AsyncIterable<{ readonly offset: number }>): Promise<void> {
    const listing = ++this.#listings;
    const parked: number[] = [];
    for await (const { offset } of jobs) parked.push(offset);
    if (listing === this.#listings) this.#parked = parked;
  }

  checkFinalState({ kv }: Machine, log: string, appendedCount: number): void {
    const prefix = `${QUEUES_PREFIX}${log}@${QUEUE}@`;
    const end = Number.parseInt(JSON.parse(kv.get(`${prefix}position`)?.value ?? '{}').cursor ?? '0', 10);
    if (end < appendedCount) this.#fail(`the queue stopped at ${end} of ${appendedCount} records`);
    for (let offset = 0; offset <= end; offset++) {
      const commits = Number(kv.get(resultKey(offset))?.value ?? 0);
      const parkings = this.#parked.filter((each) => each === offset).length;
      if (commits + parkings !== (offset < end ? 1 : 0) || (this.#acknowledged.has(offset) && commits === 0))
        this.#fail(`job ${offset} was committed ${commits} times and parked ${parkings} times`);
    }
    const counted = Number(kv.get(`${prefix}parked`)?.value);
    if (counted !== this.#parked.length) this.#fail(`${this.#parked.length} jobs are parked, not ${counted}`);
    const [left] = kv.list(`${prefix}job@`, '', 1).entries;
    if (left !== undefined) this.#fail(`the drained queue still has the key ${left.key}`);
  }
}
