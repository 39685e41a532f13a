/**
 * Scenario: workers share a batch of quick, slow, flaky, failing and crashing jobs. No other fault is active, so whatever
 * delays or parks a job is the queue's doing.
 */

import { Prng } from '../../core/base/prng.ts';
import { type JobValue, QUEUES_PREFIX } from '../../core/client/recipes/queue/layout.ts';
import type { WorkHandler } from '../../core/client/recipes/queue/worker.ts';
import { QueueFairness } from '../checks/queue-fairness.ts';
import type { Life } from '../world/events.ts';
import type { ScenarioContext, Steps } from './context.ts';

const [LOG, QUEUE] = ['mixed-jobs', 'q'];
const TTL_MS = 3_000;
/** Longer than the bound within which a free worker must get a job. */
const SLOW_JOB_MS = 20_000;
const CHECK_EVERY_MS = 250;
const BATCH_MS_MAX = 400_000;

type Kind = 'quick' | 'slow' | 'flaky' | 'failing' | 'crashing';

function drawJobs(prng: Prng): Kind[] {
  const kinds = Array.from(
    { length: prng.between(20, 120) },
    (): Kind => (prng.chance(0.08) ? 'flaky' : 'quick'),
  );
  for (const kind of ['failing', 'crashing', 'slow'] as const)
    for (let count = prng.pick([0, 1, 1, 2]); count > 0; count--)
      kinds[Math.floor(prng.fraction() * kinds.length)] = kind;
  return kinds;
}

class MixedJobs {
  readonly #context: ScenarioContext;
  readonly #prng: Prng;
  readonly #kinds: readonly Kind[];
  readonly #options: { readonly attempts: number; readonly retryDelayMs: number; readonly ttlMs: number };
  readonly #fairness: QueueFairness;
  readonly #hasFailed = new Set<number>();
  readonly #lives: Life[] = [];

  constructor(seed: number, context: ScenarioContext) {
    const prng = new Prng(seed);
    this.#context = context;
    this.#prng = prng;
    this.#kinds = drawJobs(prng);
    this.#options = { attempts: prng.pick([2, 3]), retryDelayMs: prng.pick([0, 200, 2_000]), ttlMs: TTL_MS };
    this.#fairness = new QueueFairness(context, this.#kinds.length, this.#options);
  }

  *run(): Steps {
    const { startClient, advance, fail, events, leader } = this.#context;
    const parked: number[] = [];
    const submitter = startClient(async ({ client }) => {
      await client.logs.create(LOG);
      await client.write(this.#kinds.map((data) => ({ append: LOG, data })));
      for (let count = this.#prng.pick([1, 2, 3]); count > 0; count--)
        this.#startWorker(this.#prng.pick([1, 2, 4]));
      await client.queues.wait(LOG, QUEUE);
      for await (const { offset } of client.queues.parked(LOG, QUEUE)) parked.push(offset);
    });
    const stored = (key: string): string | undefined => leader()?.server?.inside.machine.kv.get(key)?.value;
    // A job may lose its worker before its handler has started, so only its key shows that.
    const has =
      (field: keyof JobValue) =>
      (offset: number): boolean =>
        Boolean(JSON.parse(stored(`${QUEUES_PREFIX}${LOG}@${QUEUE}@job@0.${offset}`) ?? '{}')[field]);
    const startedAt = events.now;
    for (let round = 0; !(yield* advance(CHECK_EVERY_MS, () => submitter.isDone)); round++) {
      if (round * CHECK_EVERY_MS > BATCH_MS_MAX)
        return fail(`a batch has not ended after ${events.now - startedAt} ms`);
      this.#fairness.checkProgress(has('losses'), has('wasSuspect'));
    }
    for (const life of [submitter, ...this.#lives]) life.dead = true;
    for (const [offset, kind] of this.#kinds.entries()) {
      const isBad = kind === 'failing' || kind === 'crashing';
      const [commits, isParked] = [Number(stored(`${LOG}/${offset}`) ?? 0), parked.includes(offset)];
      if (isParked !== isBad || commits !== (isBad ? 0 : 1))
        fail(
          `the ${kind} job ${offset} was committed ${commits} times, and is ${isParked ? '' : 'not '}parked`,
        );
    }
  }

  #startWorker(concurrency: number): void {
    const { startClient, events } = this.#context;
    const fairness = this.#fairness;
    const worker = fairness.onJoined(concurrency);
    const life = startClient(({ client, clock }) => {
      const handler: WorkHandler = async ({ offset }, { attempt, commit }) => {
        const kind = this.#kinds[offset];
        fairness.onStarted(worker, offset, attempt);
        await clock.pause(kind === 'slow' ? SLOW_JOB_MS : this.#prng.fraction() * 40);
        if (kind === 'crashing') {
          life.dead = true;
          fairness.onCrashed(worker);
          events.after(this.#prng.fraction() * TTL_MS * 0.7, null, () => this.#startWorker(concurrency));
          await new Promise(() => {});
        }
        if (kind === 'failing' || (kind === 'flaky' && !this.#hasFailed.has(offset))) {
          this.#hasFailed.add(offset);
          fairness.onFailing(offset);
          throw new Error('the job failed');
        }
        await commit([{ add: `${LOG}/${offset}` }]);
        fairness.onCommitted(worker, offset);
      };
      return client.queues.work(LOG, QUEUE, handler, {
        ...this.#options,
        concurrency,
        onFailure: ({ offset, parked }) => fairness.onFailed(worker, offset, parked),
      });
    });
    this.#lives.push(life);
  }
}

export const mixJobs = (seed: number, context: ScenarioContext): Steps => new MixedJobs(seed, context).run();
