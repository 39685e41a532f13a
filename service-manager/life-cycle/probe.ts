/**
 * Runs a service's probe so that a save's pause cannot fail it.
 *
 * Saves do not wait for a probe that is likely to pass. If a pause has overlapped a failed probe, the probe is repeated
 * while the saves wait. Merely ignoring that result would hide the hang of a service that keeps changing its files.
 */

import type { Clock } from '../../core/base/ports.ts';
import type { CheckFailure } from '../health/check-failure.ts';
import { unlessSlow } from './pause.ts';
import { PAUSE_WAIT_MS_MAX } from './timeouts.ts';

export interface ProbeOptions {
  /** Identifies its settings, so that a changed probe is tried on every node again. */
  readonly id: string;
  readonly intervalMs: number;
  readonly failures: number;
  readonly startTimeoutMs: number;
  /** Resolves to why it has failed, or to null. */
  run(signal: AbortSignal): Promise<CheckFailure | null>;
}

export class Probe {
  readonly options: ProbeOptions;
  readonly #clock: Clock;
  /** Each is null unless it is in progress. */
  #pause: Promise<unknown> | null = null;
  #repetition: Promise<CheckFailure | null> | null = null;
  #endedPauses = 0;

  constructor(clock: Clock, options: ProbeOptions) {
    this.#clock = clock;
    this.options = options;
  }

  /** `work` pauses the service. */
  async admitPause<T>(work: () => Promise<T>): Promise<T> {
    await this.#repetition;
    const result = work();
    this.#pause = Promise.allSettled([result]).then(() => {
      this.#pause = null;
      this.#endedPauses++;
    });
    return result;
  }

  async runBetweenPauses(signal: AbortSignal): Promise<CheckFailure | null> {
    const endedPauses = this.#endedPauses;
    const problem = await this.options.run(signal);
    const wasPaused = this.#pause !== null || endedPauses !== this.#endedPauses;
    if (problem === null || !wasPaused) return problem;
    this.#repetition = unlessSlow(this.#clock, Promise.resolve(this.#pause), PAUSE_WAIT_MS_MAX).then(() =>
      signal.aborted ? problem : this.options.run(signal),
    );
    return this.#repetition.finally(() => (this.#repetition = null));
  }
}
