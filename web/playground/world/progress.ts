/** Finds out when each task of a scene was done. */

import type { Task } from '../scenes/scene.ts';
import { countUpTo, type Glance, type Record } from './record.ts';

export class Progress {
  /** When each task was done, in their order. The tasks after the last one are still to be done. */
  readonly doneAt: number[] = [];
  readonly #tasks: readonly Task[];
  readonly #record: Record;
  readonly #begin: number;
  #seen = 0;
  #since: number;

  constructor(tasks: readonly Task[], record: Record, beginsAtMs: number) {
    this.#tasks = tasks;
    this.#record = record;
    // What is done at the very beginning counts as a change, too.
    this.#begin = beginsAtMs - 0.001;
    this.#since = this.#begin;
  }

  /** How many tasks were done by the shown moment, and what to tell a person who missed the chance for the next one. */
  at(now: Glance): { readonly done: number; readonly missed: string | null } {
    const done = countUpTo(this.doneAt, (at) => at, now.at);
    const before = this.#record.glance(this.doneAt[done - 1] ?? this.#begin);
    return { done, missed: this.#tasks[done]?.missed?.(now, before) ?? null };
  }

  /** Looks at what has come since the last call. */
  follow(): void {
    const { steps } = this.#record;
    for (; this.#seen < steps.length; this.#seen++) {
      const at = steps[this.#seen] as number;
      if (at < this.#since) continue;
      // A person may have done the next task already.
      while (this.#isNextDone(at)) {
        this.doneAt.push(at);
        this.#since = at;
      }
    }
    // More may come of the last moment.
    this.#seen = Math.max(0, steps.length - 1);
  }

  #isNextDone(at: number): boolean {
    const task = this.#tasks[this.doneAt.length];
    return task?.isDone(this.#record.glance(at), this.#record.glance(this.#since)) === true;
  }
}
