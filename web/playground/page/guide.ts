/** Tracks the user's progress through a scene, and pauses playback where the next task is time-critical. */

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

  /** Advances by one animation frame. */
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

  /** The number of tasks done at the playback position, and a hint if the next task can no longer be done. */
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
