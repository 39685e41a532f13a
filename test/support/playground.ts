// Runs the playground's player, guide and worker in this process, with seeded scheduling delays. A simulated student
// selects a target, presses a button by its label, and waits.

import type { Prng } from '#core/base/prng.ts';
import { settle } from '#sim/cli/run-seed.ts';
import { Guide } from '../../web/playground/page/guide.ts';
import { Player, type WorkerPort } from '../../web/playground/page/player.ts';
import type { FromWorker, ToWorker } from '../../web/playground/protocol.ts';
import { Runner } from '../../web/playground/runner.ts';
import type { Scene } from '../../web/playground/scenes/scene.ts';
import { type Choice, contentOf } from '../../web/playground/world/offers.ts';
import type { Glance } from '../../web/playground/world/record.ts';
import { MOVES, named, type Press } from './playground-moves.ts';

/** Simulated time within which a task must be done. */
const TASK_MS_MAX = 20_000;

/** A worker with random message delays and irregular scheduling. */
class LateWorker implements WorkerPort {
  onmessage: WorkerPort['onmessage'] = null;
  readonly #orders: ToWorker[] = [];
  readonly #answers: FromWorker[] = [];
  readonly #runner = new Runner(
    (told) => this.#answers.push({ ...told, interventions: [...told.interventions] }),
    settle,
  );
  #isEnded = false;

  postMessage(order: ToWorker): void {
    this.#orders.push(order);
  }

  terminate(): void {
    this.#isEnded = true;
  }

  work(prng: Prng): void {
    if (this.#isEnded) return;
    while (this.#orders.length > 0 && prng.chance(0.6)) this.#runner.hear(this.#orders.shift() as ToWorker);
    for (let steps = prng.between(0, 300); steps > 0; steps--) this.#runner.step();
    while (this.#answers.length > 0 && prng.chance(0.6) && !this.#isEnded) {
      const data = this.#answers.shift() as FromWorker;
      this.onmessage?.({ data });
    }
  }
}

export class Student {
  readonly player: Player;
  readonly guide: Guide;
  readonly #scene: Scene;
  readonly #prng: Prng;
  readonly #workers: LateWorker[] = [];

  constructor(scene: Scene, prng: Prng) {
    this.#scene = scene;
    this.#prng = prng;
    const makeWorker = (): LateWorker => {
      const worker = new LateWorker();
      this.#workers.push(worker);
      return worker;
    };
    this.player = new Player(
      makeWorker,
      { type: 'stage', setting: scene.setting, interventions: [] },
      scene.beginsAtMs,
    );
    this.guide = new Guide(scene, this.player);
    this.rest();
  }

  get glance(): Glance {
    return this.player.record.glance(this.player.timeMs);
  }

  frame(): void {
    for (const worker of [...this.#workers]) worker.work(this.#prng);
    this.guide.frame(this.#prng.between(1, 150));
  }

  /** Waits until the worker has executed all commands. */
  rest(): void {
    while (!this.player.isIdle) this.frame();
  }

  /** Watches for `forMs` of the cluster's time, unless the page stops by itself. */
  watch(forMs: number): void {
    const untilMs = this.player.timeMs + forMs;
    while (this.player.isPlaying && this.player.timeMs < untilMs) this.frame();
  }

  /** Presses the button, and watches until the page shows the effect. */
  press(press: Press, pick = (nodes: readonly string[]) => nodes[0]): void {
    const { player, glance } = this;
    const [words, on] = named(press, glance, pick);
    const [from, to] = on.split(' ') as [string, string?];
    const choice: Choice = to === undefined ? { type: 'host', name: from } : { type: 'link', from, to };
    const { offers } = contentOf(glance, player.record, on === '' ? null : choice);
    const offer = offers.find((each) => each.words === words);
    if (offer === undefined) throw this.#stuck(`no button “${words}” for “${on}”`);
    const last = player.interventions.at(-1)?.nowMs;
    player.act(...offer.acts);
    while (!player.isIdle && player.interventions.at(-1)?.nowMs === last) this.frame();
  }

  /** Completes the scene while paused, using only “Next event”, so scheduling delays cannot affect the run. */
  leapToEnd(): void {
    for (const [task, presses] of (MOVES[this.#scene.name] ?? []).entries()) {
      for (const press of presses) this.press(press);
      this.#untilDone(task, () => this.#leap());
    }
  }

  /** Completes the scene at random speeds with any valid choice of servers, waiting `delayMs` before each press. */
  playToEnd(delayMs: () => number): void {
    const { player } = this;
    const prng = this.#prng;
    player.isPlaying = true;
    for (const [task, presses] of (MOVES[this.#scene.name] ?? []).entries()) {
      for (const press of presses) {
        player.speed = 1;
        this.watch(delayMs());
        if (prng.chance(0.5)) player.isPlaying = false;
        this.press(press, (nodes) => prng.pick(nodes));
        player.isPlaying = true;
      }
      player.speed = prng.pick([1 / 20, 1 / 4, 1, 1]);
      const leaps = prng.chance(0.25);
      this.#untilDone(task, () => (leaps ? this.#leap() : this.frame()));
      if (leaps && this.#scene.tasks[task]?.stopsThere !== true) player.isPlaying = true;
    }
  }

  #leap(): void {
    this.player.seekNext('moment');
    this.rest();
  }

  #untilDone(task: number, goOn: () => void): void {
    const limitMs = this.player.timeMs + TASK_MS_MAX;
    for (let { done, missed } = this.guide.state; done <= task; { done, missed } = this.guide.state) {
      if (missed !== null) throw this.#stuck(`the page says “${missed}”`);
      if (this.player.timeMs > limitMs) throw this.#stuck(`“${this.#scene.tasks[task]?.words}” is not done`);
      goOn();
    }
  }

  #stuck(why: string): Error {
    const { interventions, record } = this.player;
    const lines = [
      ...interventions.map(({ nowMs, verb, at, to }) => ({ at: nowMs, words: `(${verb} ${at}${to})` })),
      ...record.moments,
    ]
      .sort((one, other) => one.at - other.at)
      .map(({ at, words }) => `${at.toFixed(0)} ${words}`);
    return new Error(`${this.#scene.name}: ${why}: ${lines.join(' | ')}`);
  }
}
