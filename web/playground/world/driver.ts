/**
 * Advances a run and applies interventions between its events. The caller drives it one step at a time, because a
 * browser runs microtasks only between its own callbacks.
 */

import { Simulation } from '#sim/faults/simulation.ts';
import type { Run } from '#sim/runner.ts';
import type { Action, Intervention } from './interventions.ts';
import { Observer } from './observer.ts';
import { SceneCluster } from './scene-cluster.ts';
import type { Setting } from './setting.ts';
import type { Update } from './view.ts';

export interface Driver {
  readonly nowMs: number;
  readonly trace: string;
  /** Null until the run ends. `failure` is null if the run passed. */
  readonly end: { readonly failure: string | null } | null;
  /** The interventions applied so far, followed by those still to be replayed. */
  readonly interventions: readonly Intervention[];
  /** Runs one step. Returns false if no event is due by `untilMs`, in which case that time has been reached. */
  step(untilMs: number): boolean;
  /** Applies the actions now, skipping any that are not applicable. */
  act(actions: readonly Action[]): void;
  take(): readonly Update[];
  /** Whether the pending updates include a non-routine change, and whether they include an entry for the event list. */
  readonly has: { readonly step: boolean; readonly highlight: boolean };
}

/** An interactive run of a scene. */
export class SceneDriver implements Driver {
  readonly #cluster: SceneCluster;
  readonly #observer: Observer;
  readonly #interventions: Intervention[];
  /** The number of interventions applied. */
  #done = 0;

  /** `replayed`: the user's interventions from an earlier run with the same settings. */
  constructor(setting: Setting, replayed: readonly Intervention[], settle: (() => void) | null) {
    this.#cluster = new SceneCluster(setting, settle);
    this.#observer = new Observer(this.#cluster);
    this.#cluster.onCrash = (node, error) =>
      this.#observer.highlight('bad', `${node} crashed: ${error.message}`);
    this.#cluster.onScript = () => this.#observer.sampleAll();
    this.#interventions = [...replayed];
    this.#observer.sampleAll();
  }

  get nowMs(): number {
    return this.#cluster.events.now;
  }

  get trace(): string {
    return this.#cluster.events.trace;
  }

  get interventions(): readonly Intervention[] {
    return this.#interventions;
  }

  get has(): Driver['has'] {
    return { step: this.#observer.hasStep, highlight: this.#observer.hasHighlight };
  }

  /** A scene never ends; only the number of interventions in a URL is limited. */
  get end(): null {
    return null;
  }

  take(): readonly Update[] {
    return this.#observer.take();
  }

  step(untilMs: number): boolean {
    const { events } = this.#cluster;
    if (events.isUnsettled) {
      const { step, highlight } = this.has;
      events.finish();
      this.#observer.sampleLatest();
      // The caller may want to stop at this event, and not after the next one.
      if (step !== this.has.step || highlight !== this.has.highlight) return true;
    }
    const next = this.#interventions[this.#done];
    if (next !== undefined && next.taken === events.taken && next.nowMs <= untilMs) {
      events.now = next.nowMs;
      this.#done += 1;
      this.#apply(next);
      return true;
    }
    if (!this.#cluster.step(untilMs)) {
      events.now = Math.max(events.now, untilMs);
      return false;
    }
    if (!events.isUnsettled) this.#observer.sampleLatest();
    return true;
  }

  act(actions: readonly Action[]): void {
    const { events } = this.#cluster;
    if (events.isUnsettled) {
      events.finish();
      this.#observer.sampleLatest();
    }
    // The recording holds one state per timestamp, so each action gets its own microsecond, even while paused. That is
    // also the URL's precision.
    const nowMs = (Math.round(events.now * 1_000) + 1) / 1_000;
    events.now = nowMs;
    for (const { verb, at, to } of actions) {
      const intervention = { verb, at, to, taken: events.taken, nowMs };
      if (!this.#apply(intervention)) continue;
      // Discard the remaining interventions of the earlier run.
      this.#interventions.length = this.#done;
      this.#interventions.push(intervention);
      this.#done += 1;
    }
  }

  #apply(act: Action): boolean {
    if (!this.#cluster.act(act)) return false;
    this.#observer.sampleAll();
    return true;
  }
}

/** A run of `npm run sim`, which accepts no interventions. */
export class SeedDriver implements Driver {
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
        if (fault !== undefined) this.#observer.highlight('fault', describeFault(fault));
      },
    });
    const { events, network, servers } = this.#simulation.cluster;
    this.#observer = new Observer({ events, network, servers, clients: [], cuts: new Set() });
    this.#steps = this.#simulation.run();
    this.#observer.sampleAll();
  }

  get nowMs(): number {
    return this.#simulation.cluster.events.now;
  }

  get trace(): string {
    return this.#simulation.cluster.events.trace;
  }

  get has(): Driver['has'] {
    return { step: this.#observer.hasStep, highlight: this.#observer.hasHighlight };
  }

  get end(): Driver['end'] {
    return this.#run;
  }

  take(): readonly Update[] {
    return this.#observer.take();
  }

  step(untilMs: number): boolean {
    if (this.#run !== null || this.nowMs >= untilMs) return false;
    const { done, value } = this.#steps.next();
    this.#observer.sampleLatest();
    if (done !== true) return true;
    this.#run = value;
    const { failure } = value;
    this.#observer.highlight(failure === null ? 'good' : 'bad', failure?.split('\n')[0] ?? 'no violations');
    return false;
  }

  act(): void {}
}

/** A scheduled fault is logged as JSON, and one that a scenario injects as a phrase. */
function describeFault(text: string): string {
  if (!text.startsWith('{')) return `fault: ${text}`;
  const fault = JSON.parse(text) as { readonly kind: string; readonly forMs: number; readonly at: unknown };
  const where = typeof fault.at === 'string' ? ` at ${fault.at}` : '';
  return `fault: ${fault.kind}${where} for ${fault.forMs} ms`;
}
