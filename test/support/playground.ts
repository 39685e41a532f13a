// Runs the playground's player, guide and worker in this process, with seeded scheduling delays. A simulated student
// selects a target, presses a button by its label, and waits.

import type { Prng } from '#core/base/prng.ts';
import { settle } from '#sim/cli/run-seed.ts';
import { Guide } from '../../web/playground/page/guide.ts';
import { Player, type WorkerPort } from '../../web/playground/page/player.ts';
import type { FromWorker, ToWorker } from '../../web/playground/protocol.ts';
import { Runner } from '../../web/playground/runner.ts';
import type { Scene } from '../../web/playground/scenes/scene.ts';
import { type Choice, panelContent } from '../../web/playground/world/actions.ts';
import type { ClusterState } from '../../web/playground/world/recording.ts';
import { MOVES, type Press, resolvePress } from './playground-moves.ts';

/** Simulated time within which a task must be done. */
const TASK_MS_MAX = 20_000;

/** A worker with random message delays and irregular scheduling. */
class DelayedWorker implements WorkerPort {
  onmessage: WorkerPort['onmessage'] = null;
  readonly #commands: ToWorker[] = [];
  readonly #reports: FromWorker[] = [];
  readonly #runner = new Runner(
    (report) => this.#reports.push({ ...report, interventions: [...report.interventions] }),
    settle,
  );
  #isEnded = false;

  postMessage(command: ToWorker): void {
    this.#commands.push(command);
  }

  terminate(): void {
    this.#isEnded = true;
  }

  work(prng: Prng): void {
    if (this.#isEnded) return;
    while (this.#commands.length > 0 && prng.chance(0.6))
      this.#runner.handle(this.#commands.shift() as ToWorker);
    for (let steps = prng.between(0, 300); steps > 0; steps--) this.#runner.step();
    while (this.#reports.length > 0 && prng.chance(0.6) && !this.#isEnded) {
      const data = this.#reports.shift() as FromWorker;
      this.onmessage?.({ data });
    }
  }
}

export class Student {
  readonly player: Player;
  readonly guide: Guide;
  readonly #scene: Scene;
  readonly #prng: Prng;
  readonly #workers: DelayedWorker[] = [];

  constructor(scene: Scene, prng: Prng) {
    this.#scene = scene;
    this.#prng = prng;
    const makeWorker = (): DelayedWorker => {
      const worker = new DelayedWorker();
      this.#workers.push(worker);
      return worker;
    };
    this.player = new Player(
      makeWorker,
      { type: 'stage', setting: scene.setting, interventions: [] },
      scene.beginsAtMs,
    );
    this.guide = new Guide(scene, this.player);
    this.waitUntilIdle();
  }

  get cluster(): ClusterState {
    return this.player.recording.stateAt(this.player.timeMs);
  }

  frame(): void {
    for (const worker of [...this.#workers]) worker.work(this.#prng);
    this.guide.frame(this.#prng.between(1, 150));
  }

  /** Waits until the worker has executed all commands. */
  waitUntilIdle(): void {
    while (!this.player.isIdle) this.frame();
  }

  /** Watches for `forMs` of the cluster's time, unless the page stops by itself. */
  watch(forMs: number): void {
    const untilMs = this.player.timeMs + forMs;
    while (this.player.isPlaying && this.player.timeMs < untilMs) this.frame();
  }

  /** Presses the button, and watches until the page shows the effect. */
  press(press: Press, pick = (nodes: readonly string[]) => nodes[0]): void {
    const { player, cluster } = this;
    const [text, on] = resolvePress(press, cluster, pick);
    const [from, to] = on.split(' ') as [string, string?];
    const choice: Choice = to === undefined ? { type: 'host', name: from } : { type: 'link', from, to };
    const { buttons } = panelContent(cluster, player.recording, on === '' ? null : choice);
    const button = buttons.find((each) => each.text === text);
    if (button === undefined) throw this.#stuck(`no button “${text}” for “${on}”`);
    const last = player.interventions.at(-1)?.nowMs;
    player.act(...button.actions);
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
      if (leaps && this.#scene.tasks[task]?.pausesWhenDone !== true) player.isPlaying = true;
    }
  }

  #leap(): void {
    this.player.seekNext('highlight');
    this.waitUntilIdle();
  }

  #untilDone(task: number, advance: () => void): void {
    const limitMs = this.player.timeMs + TASK_MS_MAX;
    for (let { done, missed } = this.guide.state; done <= task; { done, missed } = this.guide.state) {
      if (missed !== null) throw this.#stuck(`the page says “${missed}”`);
      if (this.player.timeMs > limitMs) throw this.#stuck(`“${this.#scene.tasks[task]?.text}” is not done`);
      advance();
    }
  }

  #stuck(why: string): Error {
    const { interventions, recording } = this.player;
    const lines = [
      ...interventions.map(({ nowMs, verb, at, to }) => ({ at: nowMs, text: `(${verb} ${at}${to})` })),
      ...recording.highlights,
    ]
      .sort((one, other) => one.at - other.at)
      .map(({ at, text }) => `${at.toFixed(0)} ${text}`);
    return new Error(`${this.#scene.name}: ${why}: ${lines.join(' | ')}`);
  }
}
