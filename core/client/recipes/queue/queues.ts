/** Work queues: workers share the records of a log, and each record's job ends exactly once. */

import { UsageError } from '../../../base/errors.ts';
import { BATCH_WRITES_MAX } from '../../../base/limits.ts';
import type { KvEntry } from '../../../wire/client-messages.ts';
import {
  checkFunction,
  checkLogName,
  checkNonNegativeInteger,
  checkSignal,
  checkWait,
} from '../../options/arguments.ts';
import { checkNoOptions, knownOptions } from '../../options/validate-names.ts';
import { isRefusal } from '../../request/outcome.ts';
import type { Startup } from '../../request/retry.ts';
import { positionAt } from '../consumer-position.ts';
import { checkConsumeArguments, startWaitMs } from '../consumers.ts';
import { type Primitives, withTryLock } from '../steps.ts';
import { noSuchQueue } from './backlog.ts';
import { Batch, type BatchOptions, type BatchProgress } from './batch.ts';
import { describe, isStalled, type QueueInfo } from './describe.ts';
import type { Dispatcher } from './dispatcher.ts';
import { QUEUES_PREFIX, type Queue, type QueueView, queueOf, viewOf } from './layout.ts';
import { QueueMemories } from './memory.ts';
import { type ParkedJob, parkedJobs, parkedRange, withoutGeneration } from './parked-log.ts';
import { CONCURRENCY_MAX, checkAttempts, checkRange, checkRetryDelay, QueueSteps } from './steps.ts';
import { type Selection, unpark } from './unpark.ts';
import { Worker, type WorkHandler, type WorkOptions } from './worker.ts';

/** The options of `queues.list`. */
export interface QueueListOptions {
  /** If true, a queue that may be stalled is watched for up to three seconds. Only then can `problem` be `stalled`. */
  readonly detectStalls?: boolean | undefined;
}

const checkListOptions = knownOptions<QueueListOptions>('{ detectStalls: true }', { detectStalls: 'switch' });

const checkWorkOptions = knownOptions<WorkOptions>('{ concurrency: 4 }', {
  concurrency: 'value',
  attempts: 'value',
  retryDelayMs: 'value',
  from: 'value',
  follow: 'switch',
  waitMs: 'value',
  ttlMs: 'value',
  timeLimitMs: 'value',
  holder: 'value',
  signal: 'value',
  onGap: 'value',
  onOutage: 'value',
  onFailure: 'value',
});

const checkBatchOptions = knownOptions<BatchOptions>('{ from: 240 }', {
  from: 'value',
  to: 'value',
  waitMs: 'value',
  signal: 'value',
  onProgress: 'value',
  onOutage: 'value',
});

function checkSelection(offsets: Selection, action: string): void {
  if (offsets === 'all') return;
  if (!Array.isArray(offsets)) throw new UsageError(`${action}: offsets is neither an array nor "all"`);
  for (const offset of offsets) checkNonNegativeInteger(offset, 'an offset', action);
}

/** Work queues, available as `client.queues`. */
export class Queues {
  readonly #client: Primitives;
  readonly #startup: Startup;
  readonly #workerName: string;
  readonly #dispatchers = new Map<string, Dispatcher>();
  readonly #memories = new QueueMemories();

  /** `names` are those of the client and its machine. */
  constructor(client: Primitives, startup: Startup, names: readonly (string | undefined)[]) {
    this.#client = client;
    this.#startup = startup;
    this.#workerName = names.filter(Boolean).join('@');
  }

  /**
   * Runs a worker of the queue `name`, which shares the log's records with the queue's other workers. Each record is a
   * job, for which one worker at a time calls `handler`, at least once. The call continues through outages, as
   * `consumers.consume` does. The queue's name has the characters of a log's, and both may have 55 together.
   *
   * If the handler throws, the job is retried later, preferably on another worker. After its last attempt it is parked,
   * with the error's `message` and `exitCode`. An error after a successful `commit` ends the call.
   *
   * @throws RefusedError with reason no-such-log, trimmed-away or records-lost; see `onGap`
   */
  async work(log: string, name: string, handler: WorkHandler, options: WorkOptions = {}): Promise<void> {
    const queue = queueOf(this.#client, log, name, 'work on');
    const { action } = queue;
    checkWorkOptions(options, action);
    checkConsumeArguments(handler, options, action);
    checkRange(options.concurrency ?? 1, 'concurrency', [1, CONCURRENCY_MAX], action);
    checkAttempts(options.attempts ?? 1, action);
    checkRetryDelay(options.retryDelayMs ?? 0, action);
    checkFunction(options.onFailure, 'onFailure', action);
    const { signal, onOutage } = options;
    const waitMs = startWaitMs(options);
    await this.#startup.run(() => positionAt(this.#client, log, 'end'), { signal, onOutage, waitMs });
    const steps = new QueueSteps(queue, this.#dispatchers, this.#memories);
    const { logger } = this.#startup;
    await new Worker({ queue, steps, handler, options, name: this.#workerName, logger }).run();
  }

  /** The single steps of a worker. Programs use `work` instead. */
  steps(log: string, name: string): QueueSteps {
    const queue = queueOf(this.#client, log, name, 'work on');
    checkNoOptions(arguments[2], queue.action);
    return new QueueSteps(queue, this.#dispatchers, this.#memories);
  }

  /**
   * Waits until every job of a batch is completed or parked, even if the queue has no worker yet. Check `parked` and
   * `skipped` in the result.
   *
   * @throws RefusedError with reason no-such-log or trimmed-away if the queue is at a gap and has no worker
   */
  async wait(log: string, name: string, options: BatchOptions = {}): Promise<BatchProgress> {
    const queue = queueOf(this.#client, log, name, 'wait for');
    const { action } = queue;
    checkBatchOptions(options, action);
    const { from = 0, to, signal, onOutage } = options;
    checkNonNegativeInteger(from, 'from', action);
    checkNonNegativeInteger(to ?? 0, 'to', action);
    checkWait(options.waitMs ?? 0, action);
    checkSignal(signal, action);
    checkFunction(options.onProgress, 'onProgress', action);
    checkFunction(onOutage, 'onOutage', action);
    const waitMs = startWaitMs({ waitMs: options.waitMs, follow: false });
    const head = await this.#startup.run(() => this.#client.read(log, { limit: 0 }), {
      signal,
      onOutage,
      waitMs,
    });
    if (from > (to ?? head.count))
      throw new UsageError(
        `${action}: the batch begins at offset ${from}, after its end at ${to ?? head.count}`,
      );
    return new Batch(queue, options, head).wait();
  }

  /** Lists the queues of one log or of all. A number in place of the options is ignored, so that the method can be passed to `map`. */
  async list(log?: string, options: QueueListOptions | number = {}): Promise<QueueInfo[]> {
    // Other callers of a callback add other values, such as the key of a Map.
    const given = typeof options === 'object' && options !== null ? options : {};
    checkListOptions(given, 'Cannot list the queues');
    if (log !== undefined) checkLogName(log, `Cannot list the queues of "${log}"`);
    const prefix = log === undefined ? QUEUES_PREFIX : `${QUEUES_PREFIX}${log}@`;
    const { entries, revision, cursor } = await this.#client.kv.snapshot(prefix);
    const groups = new Map<string, KvEntry[]>();
    for (const entry of entries) {
      const id = entry.key.slice(QUEUES_PREFIX.length).split('@', 2).join('@');
      if (groups.get(id)?.push(entry) === undefined) groups.set(id, [entry]);
    }
    const queues: { queue: Queue; view: QueueView; info: QueueInfo }[] = [];
    for (const [id, own] of groups) {
      const [logName = '', name = ''] = id.split('@');
      let queue: Queue;
      let view: QueueView;
      try {
        queue = queueOf(this.#client, logName, name, 'list');
        view = viewOf(queue, { entries: own, revision, cursor });
      } catch {
        // Any client may write to any key, which must not hide the other queues.
        continue;
      }
      if (view.position !== null) queues.push({ queue, view, info: await describe(queue, view) });
    }
    return Promise.all(
      queues.map(
        async ({ queue, view, info }): Promise<QueueInfo> =>
          given.detectStalls && (await isStalled(queue, view, info)) ? { ...info, problem: 'stalled' } : info,
      ),
    );
  }

  /**
   * Iterates over a queue's parked jobs, in the order in which they were parked.
   *
   * @throws RefusedError with reason no-such-key if there is no such queue
   */
  async *parked(log: string, name: string): AsyncGenerator<ParkedJob, void, undefined> {
    const queue = queueOf(this.#client, log, name, 'list the parked jobs of');
    checkNoOptions(arguments[2], queue.action);
    if ((await this.#client.kv.get(`${queue.prefix}position`)) === null) throw noSuchQueue(queue);
    for await (const { job } of parkedJobs(queue, (await parkedRange(queue))?.high ?? 0))
      yield withoutGeneration(job);
  }

  /**
   * Returns parked jobs to the queue, with all their attempts. `gone` counts those that stay parked, because their
   * records no longer exist.
   *
   * @throws RefusedError with reason no-such-key if one of the offsets is not parked; nothing is changed
   */
  async retry(
    log: string,
    name: string,
    offsets: readonly number[] | 'all',
  ): Promise<{ readonly count: number; readonly gone: number }> {
    const queue = queueOf(this.#client, log, name, 'retry jobs of');
    checkNoOptions(arguments[3], queue.action);
    checkSelection(offsets, queue.action);
    return unpark(queue, 'retry', offsets);
  }

  /** Forgets parked jobs. Their records stay in the log. It throws as `retry` does. */
  async drop(
    log: string,
    name: string,
    offsets: readonly number[] | 'all',
  ): Promise<{ readonly count: number }> {
    const queue = queueOf(this.#client, log, name, 'drop jobs of');
    checkNoOptions(arguments[3], queue.action);
    checkSelection(offsets, queue.action);
    return { count: (await unpark(queue, 'drop', offsets)).count };
  }

  /**
   * Deletes a queue with its unfinished and parked jobs. Its log stays, and a new queue of this name begins again.
   *
   * @throws RefusedError with reason lock-is-held if it has a worker, or no-such-key
   */
  async delete(log: string, name: string): Promise<void> {
    const client = this.#client;
    const queue = queueOf(client, log, name, 'delete');
    checkNoOptions(arguments[2], queue.action);
    await withTryLock(client, queue.locks.workers, queue.action, async (lock) => {
      const keys = (await client.kv.snapshot(queue.prefix)).entries.map(({ key }) => key);
      if (keys.length === 0) throw noSuchQueue(queue);
      await client.logs.delete(queue.parkedLog, { lock }).catch((error: unknown) => {
        if (!isRefusal(error, 'no-such-log')) throw error;
      });
      // A delay may expire at any moment, which would fail a transaction.
      const delays = keys.filter((key) => key.startsWith(`${queue.prefix}delay@`));
      await Promise.allSettled(delays.map((key) => client.kv.delete(key, { lock })));
      const rest = keys.filter((key) => !delays.includes(key)).map((key) => ({ delete: key }));
      for (let at = 0; at < rest.length; at += BATCH_WRITES_MAX)
        await client.write(rest.slice(at, at + BATCH_WRITES_MAX), { lock });
    });
  }
}
