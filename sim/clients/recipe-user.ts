/**
 * The workload of a recipe run. Each process campaigns, observes, produces, consumes, works on a queue and runs a
 * periodic job.
 */

import { BrambleError, UsageError } from '../../core/base/errors.ts';
import type { Prng } from '../../core/base/prng.ts';
import type { Client } from '../../core/client/client.ts';
import type { BatchHandler, ConsumeOptions } from '../../core/client/recipes/consumer-run.ts';
import type { WorkOptions } from '../../core/client/recipes/queue/worker.ts';
import { QUEUE, QUEUE_ATTEMPTS, resultKey } from '../checks/queue-guarantees.ts';
import {
  CONSUMER,
  counterKey,
  isValid,
  JOB_ATTEMPTS,
  LOG,
  type RecipeGuarantees,
} from '../checks/recipe-guarantees.ts';
import type { DriftingClock } from '../world/clock.ts';
import type { Life } from '../world/events.ts';

const JOB = { everyMs: 2_000, attempts: JOB_ATTEMPTS };
const JOB_FAILURE = new Error('the job failed');

export interface RecipeUserOptions {
  readonly client: Client;
  readonly clock: DriftingClock;
  readonly life: Life;
  readonly prng: Prng;
  readonly guarantees: RecipeGuarantees;
  /** Triggers the faults that wait for a grant. */
  readonly onGranted: () => void;
  readonly isStopping: () => boolean;
}

export class RecipeUser {
  readonly #options: RecipeUserOptions;
  readonly #stop = new AbortController();

  constructor(options: RecipeUserOptions) {
    this.#options = options;
  }

  async work(): Promise<void> {
    const { client, guarantees, isStopping } = this.#options;
    const { signal } = this.#stop;
    const tasks = [
      () => this.#lead(),
      () => this.#observe(),
      () => this.#produce(),
      () => this.#runJob(),
      () => this.#consume({ signal }),
      () => this.#work({ signal }),
      () => this.#retryParked(),
      async () => void (isStopping() && this.#stop.abort()),
    ];
    await Promise.all(tasks.map((task) => this.#repeat(task, () => signal.aborted)));
    let isDrained = false;
    const drain = async (): Promise<void> => {
      await this.#consume({ follow: false });
      await this.#work({ follow: false });
      await guarantees.queue.recordParked(client.queues.parked(LOG, QUEUE));
      isDrained = true;
    };
    await this.#repeat(drain, () => isDrained);
    await client.close();
  }

  /** Faults may fail a call, but not with a UsageError or a failed condition. */
  async #repeat(task: () => Promise<void>, isDone: () => boolean): Promise<void> {
    while (!isDone()) {
      await this.#pause(300);
      await task().catch((error: unknown) => {
        if (error === this.#stop.signal.reason || error === JOB_FAILURE) return;
        if (
          !(error instanceof BrambleError) ||
          error instanceof UsageError ||
          error.reason === 'revision-differs'
        )
          throw error;
      });
    }
  }

  #pause(maxMs: number): Promise<void> {
    return this.#options.clock.pause(this.#options.prng.fraction() * maxMs);
  }

  #mayTriggerFault(probability: number): void {
    if (this.#options.prng.chance(probability)) this.#options.onGranted();
  }

  async #lead(): Promise<void> {
    const { client, life, guarantees } = this.#options;
    const sleeps = life.sleeps.length;
    const leadership = await client.elections.campaign('primary', life.name, { signal: this.#stop.signal });
    guarantees.onElected({ lock: leadership.lock, life, sleeps });
    this.#mayTriggerFault(0.5);
    await this.#pause(1_500);
    await leadership.resign();
  }

  async #observe(): Promise<void> {
    const { client, life, guarantees } = this.#options;
    try {
      for await (const state of client.elections.observe('primary', { signal: this.#stop.signal }))
        guarantees.onObserved(life, state);
    } finally {
      guarantees.onObserved(life, { type: 'unknown' });
    }
  }

  async #produce(): Promise<void> {
    const { client, guarantees } = this.#options;
    guarantees.onAppended((await client.append(LOG, 'record')).offset);
  }

  /** Instances with and without batches share the position. */
  #consume(options: ConsumeOptions): Promise<void> {
    const { client, life, prng, guarantees } = this.#options;
    const sleeps = life.sleeps.length;
    const handle: BatchHandler = (records, { lock, commit }) => {
      guarantees.onActive('consumers', { lock, life, sleeps });
      this.#mayTriggerFault(0.2);
      return commit(records.map(({ offset }) => ({ add: counterKey(offset) })));
    };
    return prng.chance(0.5)
      ? client.consumers.consume(LOG, CONSUMER, handle, { ...options, batch: prng.between(1, 8) })
      : client.consumers.consume(LOG, CONSUMER, (record, context) => handle([record], context), options);
  }

  /** Some jobs always fail, and others sometimes. Now and then the worker stops gracefully. */
  #work(options: WorkOptions): Promise<void> {
    const { client, life, prng, guarantees } = this.#options;
    const sleeps = life.sleeps.length;
    const restart = new AbortController();
    const signal = options.signal && AbortSignal.any([options.signal, restart.signal]);
    const settings = { concurrency: prng.between(1, 4), attempts: QUEUE_ATTEMPTS, retryDelayMs: 50 };
    return client.queues.work(
      LOG,
      QUEUE,
      async ({ offset }, { attempt, lock, commit }) => {
        const onEnded = guarantees.queue.onStarted(offset, attempt, () => isValid({ lock, life, sleeps }));
        try {
          this.#mayTriggerFault(0.2);
          await this.#pause(100);
          if (prng.chance(0.03)) restart.abort(JOB_FAILURE);
          if (offset % 11 === 5 || prng.chance(0.2)) throw JOB_FAILURE;
          await commit([{ add: resultKey(offset) }]);
          guarantees.queue.onCommitted(offset);
        } finally {
          onEnded();
        }
      },
      // Faults last only seconds, so they would rarely outlast the default TTL.
      { ...settings, ...options, ttlMs: 2_000, signal },
    );
  }

  async #retryParked(): Promise<void> {
    const { client, prng } = this.#options;
    if (prng.chance(0.05)) await client.queues.retry(LOG, QUEUE, 'all');
  }

  async #runJob(): Promise<void> {
    const { client, life, prng, guarantees } = this.#options;
    const sleeps = life.sleeps.length;
    const result = await client.jobs.once(
      'backup',
      { ...JOB, signal: this.#stop.signal },
      async ({ lock, period }) => {
        guarantees.onJobStarted(period, { lock, life, sleeps });
        this.#mayTriggerFault(0.5);
        await this.#pause(1_000);
        if (prng.chance(0.3)) throw JOB_FAILURE;
      },
    );
    if (result.type === 'ran' || result.reason === 'succeeded') guarantees.onJobSucceeded(result.period);
  }
}
