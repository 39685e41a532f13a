/** Runs an asynchronous script in simulated time, until it returns or anything fails. */

import type { Prng } from '../../core/base/prng.ts';
import { Events } from '../world/events.ts';
import type { Environment, Observer } from './cluster.ts';

export interface ScriptOptions {
  readonly seed: number;
  /** Drains the microtask queue. */
  readonly settle: () => void;
  /** Receives the script's steps, the faults, and what the servers log. */
  readonly log?: ((line: string) => void) | undefined;
  readonly observer?: Observer | undefined;
}

/** The coverage of a run. */
export interface Counts {
  leaders: number;
  entries: number;
  operations: number;
  unknown: number;
  /** The number of injected faults, by kind. */
  readonly faults: Record<string, number>;
}

export interface ScriptRun extends Readonly<Counts> {
  readonly seed: number;
  /** The first problem, or null. */
  readonly failure: string | null;
  readonly trace: string;
  readonly simulatedMs: number;
  readonly events: number;
}

export function runScript(
  options: ScriptOptions & { readonly prng: Prng; readonly runMsMax: number },
  script: (environment: Environment, counts: Counts) => Promise<void>,
): ScriptRun {
  const { seed, settle, prng, runMsMax, log, observer = {} } = options;
  const events = new Events(settle);
  const counts: Counts = { leaders: 0, entries: 0, operations: 0, unknown: 0, faults: {} };
  let failure: string | null = null;
  let isDone = false;
  const fail = (problem: string): void => {
    failure ??= `at ${events.now.toFixed(3)} ms: ${problem}`;
  };
  const timestampedLog =
    log && ((line: string): void => log(`${events.now.toFixed(3).padStart(10)} ${line}`));
  events.soon(null, () => {
    script({ events, prng, observer, log: timestampedLog ?? null, fail }, counts).then(
      () => (isDone = true),
      (error: Error) => fail(error.constructor === Error ? error.message : `${error.stack}`),
    );
  });
  try {
    while (!isDone && failure === null) if (!events.step(runMsMax)) fail('a call never returns');
  } catch (error) {
    fail((error as Error).stack ?? String(error));
  }
  return { seed, failure, trace: events.trace, simulatedMs: events.now, events: events.count, ...counts };
}
