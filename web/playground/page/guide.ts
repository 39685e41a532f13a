/** Follows a person through a scene: knows which tasks are done, and stops the run where a task needs a fast hand. */

import type { Scene } from '../scenes/scene.ts';
import { Progress } from '../world/progress.ts';
import type { Record } from '../world/record.ts';
import type { Player } from './player.ts';

export class Guide {
  readonly #scene: Scene;
  readonly #player: Player;
  #record: Record;
  #progress: Progress;

  constructor(scene: Scene, player: Player) {
    this.#scene = scene;
    this.#player = player;
    this.#record = player.record;
    this.#progress = new Progress(scene.tasks, player.record, scene.beginsAtMs);
  }

  /** Plays one frame of the page. */
  frame(passedMs: number): void {
    const player = this.#player;
    const before = player.timeMs;
    player.frame(passedMs);
    const stop = this.#follow().doneAt.find(
      (at, task) => this.#scene.tasks[task]?.stopsThere === true && before < at && at <= player.timeMs,
    );
    if (stop === undefined) return;
    player.isPlaying = false;
    player.seek(stop);
  }

  /** How many tasks are done at the shown moment, and what to tell a person who missed the chance for the next one. */
  get state(): ReturnType<Progress['at']> {
    const { record, timeMs } = this.#player;
    return this.#follow().at(record.glance(timeMs));
  }

  #follow(): Progress {
    const { record } = this.#player;
    if (record !== this.#record) {
      this.#record = record;
      this.#progress = new Progress(this.#scene.tasks, record, this.#scene.beginsAtMs);
    }
    this.#progress.follow();
    return this.#progress;
  }
}
