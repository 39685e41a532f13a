/**
 * Advances a run and applies interventions between its events. The caller drives it one step at a time, because a
 * browser runs microtasks only between its own callbacks.
 */

import type { Run } from '#sim/run.ts';
import { Simulation } from '#sim/simulation.ts';
import type { Act, Intervention } from './interventions.ts';
import { Observer } from './observer.ts';
import type { Setting } from './setting.ts';
import { Stage } from './stage.ts';
import type { News } from './view.ts';

export interface Play {
  readonly nowMs: number;
  readonly trace: string;
  /** Null until the run ends. `failure` is null if the run passed. */
  readonly end: { readonly failure: string | null } | null;
  /** The interventions applied so far, followed by those still to be replayed. */
  readonly interventions: readonly Intervention[];
  /** Runs one step. Returns false if no event is due by `untilMs`, in which case that time has been reached. */
  step(untilMs: number): boolean;
  /** Applies the actions now, skipping any that are not applicable. */
  act(acts: readonly Act[]): void;
  take(): readonly News[];
  /** Whether the pending updates include a non-routine change, and whether they include an entry for the event list. */
  readonly has: { readonly step: boolean; readonly moment: boolean };
}

/** An interactive run of a scene. */
export class StagePlay implements Play {
  readonly #stage: Stage;
  readonly #observer: Observer;
  readonly #interventions: Intervention[];
  /** The number of interventions applied. */
  #done = 0;

  /** `replayed`: the user's interventions from an earlier run with the same settings. */
  constructor(setting: Setting, repeated: readonly Intervention[], settle: (() => void) | null) {
    this.#stage = new Stage(setting, settle);
    this.#observer = new Observer(this.#stage);
    this.#stage.onDeath = (node, error) => this.#observer.tell('bad', `${node} crashed: ${error.message}`);
    this.#stage.onScript = () => this.#observer.look();
    this.#interventions = [...repeated];
    this.#observer.look();
  }

  get nowMs(): number {
    return this.#stage.events.now;
  }

  get trace(): string {
    return this.#stage.events.trace;
  }

  get interventions(): readonly Intervention[] {
    return this.#interventions;
  }

  get has(): Play['has'] {
    return { step: this.#observer.hasStep, moment: this.#observer.hasMoment };
  }

  /** A scene never ends; only the number of interventions in a URL is limited. */
  get end(): null {
    return null;
  }

  take(): readonly News[] {
    return this.#observer.take();
  }

  step(untilMs: number): boolean {
    const { events } = this.#stage;
    if (events.isUnsettled) {
      const { step, moment } = this.has;
      events.finish();
      this.#observer.lookAtLatest();
      // The caller may want to stop at this event, and not after the next one.
      if (step !== this.has.step || moment !== this.has.moment) return true;
    }
    const next = this.#interventions[this.#done];
    if (next !== undefined && next.taken === events.taken && next.nowMs <= untilMs) {
      events.now = next.nowMs;
      this.#done += 1;
      this.#do(next);
      return true;
    }
    if (!this.#stage.step(untilMs)) {
      events.now = Math.max(events.now, untilMs);
      return false;
    }
    if (!events.isUnsettled) this.#observer.lookAtLatest();
    return true;
  }

  act(acts: readonly Act[]): void {
    const { events } = this.#stage;
    if (events.isUnsettled) {
      events.finish();
      this.#observer.lookAtLatest();
    }
    // The recording holds one state per timestamp, so each action gets its own microsecond, even while paused. That is
    // also the URL's precision.
    const nowMs = (Math.round(events.now * 1_000) + 1) / 1_000;
    events.now = nowMs;
    for (const { verb, at, to } of acts) {
      const intervention = { verb, at, to, taken: events.taken, nowMs };
      if (!this.#do(intervention)) continue;
      // Discard the remaining interventions of the earlier run.
      this.#interventions.length = this.#done;
      this.#interventions.push(intervention);
      this.#done += 1;
    }
  }

  #do(act: Act): boolean {
    if (!this.#stage.act(act)) return false;
    this.#observer.look();
    return true;
  }
}

/** A run of `npm run sim`, which accepts no interventions. */
export class SeedPlay implements Play {
  readonly interventions = [];
  readonly #simulation: Simulation;
  readonly #steps: ReturnType<Simulation['run']>;
  readonly #observer: Observer;
  #run: Run | null = null;

  constructor(seed: number, faults: readonly number[] | null, settle: (() => void) | null) {
    this.#simulation = new Simulation({
      seed,
      faults,
      settle,
      log: (line) => {
        const fault = /^ *\S+ fault (.*)$/.exec(line)?.[1];
        if (fault !== undefined) this.#observer.tell('fault', sayFault(fault));
      },
    });
    const { events, network, servers } = this.#simulation.inside;
    this.#observer = new Observer({ events, network, servers, people: [], cuts: new Set() });
    this.#steps = this.#simulation.run();
    this.#observer.look();
  }

  get nowMs(): number {
    return this.#simulation.inside.events.now;
  }

  get trace(): string {
    return this.#simulation.inside.events.trace;
  }

  get has(): Play['has'] {
    return { step: this.#observer.hasStep, moment: this.#observer.hasMoment };
  }

  get end(): Play['end'] {
    return this.#run;
  }

  take(): readonly News[] {
    return this.#observer.take();
  }

  step(untilMs: number): boolean {
    if (this.#run !== null || this.nowMs >= untilMs) return false;
    const { done, value } = this.#steps.next();
    this.#observer.lookAtLatest();
    if (done !== true) return true;
    this.#run = value;
    const { failure } = value;
    this.#observer.tell(failure === null ? 'good' : 'bad', failure?.split('\n')[0] ?? 'no violations');
    return false;
  }

  act(): void {}
}

function sayFault(text: string): string {
  const fault = JSON.parse(text) as { readonly kind: string; readonly forMs: number; readonly at: unknown };
  const where = typeof fault.at === 'string' ? ` at ${fault.at}` : '';
  return `fault: ${fault.kind}${where} for ${fault.forMs} ms`;
}
