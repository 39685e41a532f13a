/** Executes the page's commands on one run and reports the results. The caller drives it one step at a time. */

import type { FromWorker, Sought, ToWorker } from './protocol.ts';
import { type Play, SeedPlay, StagePlay } from './world/play.ts';

export class Runner {
  /** True until the target time is reached. */
  isBusy = false;
  readonly #post: (message: FromWorker) => void;
  readonly #settle: (() => void) | null;
  #play: Play | null = null;
  #untilMs = 0;
  /** The kind of event that stops the run early. */
  #sought: Sought | null = null;
  #orders = 0;

  /** `settle`: see `Events`. */
  constructor(post: (message: FromWorker) => void, settle: (() => void) | null) {
    this.#post = post;
    this.#settle = settle;
  }

  hear(order: ToWorker): void {
    if (order.type === 'start') {
      const { start } = order;
      this.#play =
        start.type === 'stage'
          ? new StagePlay(start.setting, start.interventions, this.#settle)
          : new SeedPlay(start.seed, start.faults, this.#settle);
    } else this.#orders += 1;
    if (order.type === 'act') {
      this.#play?.act(order.acts);
      return this.tell();
    }
    this.#untilMs = order.untilMs;
    this.#sought = order.type === 'seek' ? order.sought : null;
    this.isBusy = true;
  }

  step(): void {
    const play = this.#play;
    if (!this.isBusy || play === null) return;
    // If the step throws, the runner stays idle.
    this.isBusy = false;
    this.isBusy = play.step(this.#untilMs) && (this.#sought === null || !play.has[this.#sought]);
    if (!this.isBusy) this.tell();
  }

  tell(): void {
    const play = this.#play;
    if (play === null) return;
    const { nowMs, trace, end, interventions } = play;
    const orders = this.#orders;
    this.#post({ isThere: !this.isBusy, orders, nowMs, trace, end, interventions, news: play.take() });
  }
}
