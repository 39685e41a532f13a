/** Executes the page's commands on one run and reports the results. The caller drives it one step at a time. */

import type { FromWorker, SeekTarget, ToWorker } from './protocol.ts';
import { type Driver, SceneDriver, SeedDriver } from './world/driver.ts';

export class Runner {
  /** True until the target time is reached. */
  isBusy = false;
  readonly #post: (message: FromWorker) => void;
  readonly #settle: (() => void) | null;
  #driver: Driver | null = null;
  #untilMs = 0;
  /** The kind of event that stops the run early. */
  #seekTarget: SeekTarget | null = null;
  #commands = 0;

  /**
   * `settle` drains the microtask queue between events, or is null if the caller does (see the simulator's `Events`).
   */
  constructor(post: (message: FromWorker) => void, settle: (() => void) | null) {
    this.#post = post;
    this.#settle = settle;
  }

  handle(command: ToWorker): void {
    if (command.type === 'start') {
      const { start } = command;
      this.#driver =
        start.type === 'stage'
          ? new SceneDriver(start.setting, start.interventions, this.#settle)
          : new SeedDriver(start.seed, start.faults, this.#settle);
    } else this.#commands += 1;
    if (command.type === 'act') {
      this.#driver?.act(command.actions);
      return this.report();
    }
    this.#untilMs = command.untilMs;
    this.#seekTarget = command.type === 'seek' ? command.seekTarget : null;
    this.isBusy = true;
  }

  step(): void {
    const driver = this.#driver;
    if (!this.isBusy || driver === null) return;
    // If the step throws, the runner stays idle.
    this.isBusy = false;
    this.isBusy = driver.step(this.#untilMs) && (this.#seekTarget === null || !driver.has[this.#seekTarget]);
    if (!this.isBusy) this.report();
  }

  report(): void {
    const driver = this.#driver;
    if (driver === null) return;
    const { nowMs, trace, end, interventions } = driver;
    const commands = this.#commands;
    this.#post({ isDone: !this.isBusy, commands, nowMs, trace, end, interventions, updates: driver.take() });
  }
}
