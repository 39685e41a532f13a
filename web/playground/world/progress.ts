/** Determines when each task of a scene was completed. */

import type { Task } from '../scenes/scene.ts';
import { type ClusterState, countUpTo, type Recording } from './recording.ts';

export class Progress {
  /** The completion times of the tasks done so far, in order. */
  readonly doneAt: number[] = [];
  readonly #tasks: readonly Task[];
  readonly #recording: Recording;
  readonly #beginMs: number;
  #processedSteps = 0;
  #previousTaskDoneAt: number;

  constructor(tasks: readonly Task[], recording: Recording, beginsAtMs: number) {
    this.#tasks = tasks;
    this.#recording = recording;
    // An action at the scene's exact start must also count as a change.
    this.#beginMs = beginsAtMs - 0.001;
    this.#previousTaskDoneAt = this.#beginMs;
  }

  /** The number of tasks done at `now`, and a hint if the next task can no longer be done. */
  at(now: ClusterState): { readonly done: number; readonly missed: string | null } {
    const done = countUpTo(this.doneAt, (at) => at, now.at);
    const before = this.#recording.stateAt(this.doneAt[done - 1] ?? this.#beginMs);
    return { done, missed: this.#tasks[done]?.missed?.(now, before) ?? null };
  }

  /** Processes the steps recorded since the last call. */
  follow(): void {
    const { steps } = this.#recording;
    for (; this.#processedSteps < steps.length; this.#processedSteps++) {
      const at = steps[this.#processedSteps] as number;
      if (at < this.#previousTaskDoneAt) continue;
      // The user may already have done the next task too.
      while (this.#isNextDone(at)) {
        this.doneAt.push(at);
        this.#previousTaskDoneAt = at;
      }
    }
    // Revisit the last step next time, because more updates may arrive for it.
    this.#processedSteps = Math.max(0, steps.length - 1);
  }

  #isNextDone(at: number): boolean {
    const task = this.#tasks[this.doneAt.length];
    return (
      task?.isDone(this.#recording.stateAt(at), this.#recording.stateAt(this.#previousTaskDoneAt)) === true
    );
  }
}
