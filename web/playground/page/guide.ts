/** Tracks the user's progress through a scene, and pauses playback where the next task is time-critical. */

import type { Scene } from '../scenes/scene.ts';
import { Progress } from '../world/progress.ts';
import type { Recording } from '../world/recording.ts';
import type { Player } from './player.ts';

export class Guide {
  readonly #scene: Scene;
  readonly #player: Player;
  #recording: Recording;
  #progress: Progress;

  constructor(scene: Scene, player: Player) {
    this.#scene = scene;
    this.#player = player;
    this.#recording = player.recording;
    this.#progress = new Progress(scene.tasks, player.recording, scene.beginsAtMs);
  }

  /** Advances by one animation frame. */
  frame(elapsedMs: number): void {
    const player = this.#player;
    const before = player.timeMs;
    player.frame(elapsedMs);
    const stop = this.#follow().doneAt.find(
      (at, task) => this.#scene.tasks[task]?.pausesWhenDone === true && before < at && at <= player.timeMs,
    );
    if (stop === undefined) return;
    player.isPlaying = false;
    player.seek(stop);
  }

  /** The number of tasks done at the playback position, and a hint if the next task can no longer be done. */
  get state(): ReturnType<Progress['at']> {
    const { recording, timeMs } = this.#player;
    return this.#follow().at(recording.stateAt(timeMs));
  }

  #follow(): Progress {
    const { recording } = this.#player;
    if (recording !== this.#recording) {
      this.#recording = recording;
      this.#progress = new Progress(this.#scene.tasks, recording, this.#scene.beginsAtMs);
    }
    this.#progress.follow();
    return this.#progress;
  }
}
