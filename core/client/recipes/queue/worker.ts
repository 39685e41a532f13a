/** The loop of one worker: each of its slots claims a job, runs the handler, and ends the attempt. */

import { LockLostError, type RefusedError, UnknownOutcomeError, UsageError } from '../../../base/errors.ts';
import { type Logger, WORKER_CODE } from '../../../base/ports.ts';
import { awaitNotification, rejectGenerator, runCallback } from '../../callbacks.ts';
import type { LogRecord } from '../../data/log-record.ts';
import type { LockHandle } from '../../options/lock-handle.ts';
import type { LockOptions, Write } from '../../options/types.ts';
import { checkNoOptions } from '../../options/validate-names.ts';
import { afterDoubt } from '../../request/indefinite-errors.ts';
import { isRefusal } from '../../request/outcome.ts';
import { RETRY_DELAY_MS } from '../../request/retry.ts';
import type { ConsumeOptions } from '../consumer-run.ts';
import { isRetryable, linkedController, releaseQuietly } from '../steps.ts';
import { runWithLimit, TimeLimitError } from '../time-limit.ts';
import type { ClaimResult } from './dispatcher.ts';
import type { Queue } from './layout.ts';
import type { ParkedJob } from './parked-log.ts';
import { pause } from './pause.ts';
import { ClaimEndedError, type QueueSteps, WORKER_TTL_MS_DEFAULT } from './steps.ts';

/** The pause after a refusal for lack of room. Such a write is a Raft entry, and room takes an operator to make. */
const FULL_RETRY_DELAY_MS = 2_000;

/** The options of `queues.work`. `holder` is as for `client.lock`, `from` and `waitMs` as for consumers. */
export interface WorkOptions extends Pick<LockOptions, 'holder'>, Pick<ConsumeOptions, 'waitMs'> {
  /** Where a queue without a stored position begins; 'start' by default. */
  readonly from?: 'start' | 'end' | undefined;
  /** How long after its last renewal a dead or blocked worker loses its jobs; 10,000 ms by default. */
  readonly ttlMs?: number | undefined;
  /** How many jobs this worker runs at once, up to 256; 1 by default. */
  readonly concurrency?: number | undefined;
  /** The number of attempts after which a job is parked; 3 by default. An attempt whose worker dies counts. */
  readonly attempts?: number | undefined;
  /** The delay before a failed job's second attempt; 1,000 ms by default. It then doubles, up to ten minutes. */
  readonly retryDelayMs?: number | undefined;
  /** If false, the call returns once every job has ended, on any worker. By default it waits for new records. */
  readonly follow?: boolean | undefined;
  /**
   * Stops the worker after its running jobs. The call rejects with the signal's reason. If a handler then throws, its
   * attempt does not count.
   */
  readonly signal?: AbortSignal | undefined;
  /** Limits the handler's time for one attempt, as `JobOptions.timeLimitMs` does. The attempt then fails. */
  readonly timeLimitMs?: number | undefined;
  /**
   * Called if unclaimed records were trimmed, or the log was recreated. The worker awaits it, parks the trimmed records
   * as one entry, and continues with the oldest record. Without this callback, the call rejects with the error.
   */
  readonly onGap?: ((error: RefusedError) => void) | undefined;
  /** Called once per outage, lost lock, full disk or full table of keys. The worker continues afterwards. By default it warns. */
  readonly onOutage?: ((error: Error) => void) | undefined;
  /**
   * Called for each attempt that fails on this worker, and for each job that it parks for another cause. By default the
   * worker warns through the client's logger, or else on stderr.
   */
  readonly onFailure?: ((failure: WorkFailure) => void) | undefined;
}

/** What `onFailure` receives. */
export interface WorkFailure {
  /** The offset of the job's record. */
  readonly offset: number;
  /** The number of the attempt, starting at 1; 0 if the job never ran. */
  readonly attempt: number;
  /** What the handler threw, or an Error that says why the job was parked. */
  readonly error: unknown;
  /** True if the job is now parked. */
  readonly parked: boolean;
}

/** What a worker's handler receives with each record. */
export interface WorkContext {
  /** The number of this attempt, starting at 1. */
  readonly attempt: number;
  /** The worker's lock, which all its jobs share. */
  readonly lock: LockHandle;
  /** Aborted when the lock is lost, and at the time limit. Another worker may then receive the same record. */
  readonly signal: AbortSignal;
  /**
   * Completes the job in one transaction with up to 126 `writes`, which therefore take effect exactly once. Errors
   * count the job as operation 1.
   *
   * If a write is refused, nothing is committed, and the handler may call `commit` again. If it returns instead, the
   * attempt fails with that refusal.
   */
  commit(writes?: readonly Write[]): Promise<void>;
}

/** Runs one job. If it returns without calling `commit`, the job is completed without writes. */
export type WorkHandler = (record: LogRecord, context: WorkContext) => unknown;

export interface WorkerParts {
  readonly queue: Queue;
  readonly steps: QueueSteps;
  readonly handler: WorkHandler;
  readonly options: WorkOptions;
  readonly name: string;
  readonly logger: Logger;
}

/** A handler throws this if it could not start its job in time, which is no fault of the job. */
export class NotStartedError extends Error {}

type Job = Extract<ClaimResult, { type: 'job' }>;

const isFull = (error: unknown): boolean => isRefusal(error, 'too-many-keys', 'values-full', 'too-many-logs');

export class Worker {
  readonly #parts: WorkerParts;
  /** Aborted by the caller's signal, by the first error that ends the worker, and when the queue is drained. */
  readonly #stop: ReturnType<typeof linkedController>;
  #joining: Promise<LockHandle> | null = null;
  #lock: LockHandle | null = null;
  #failures = 0;
  #running = 0;
  #isInOutage = false;

  constructor(parts: WorkerParts) {
    this.#parts = parts;
    this.#stop = linkedController(parts.options.signal);
  }

  async run(): Promise<void> {
    const { steps, options } = this.#parts;
    const { controller, unlink } = this.#stop;
    const runSlot = (slot: number): Promise<void> => this.#runSlot(slot).finally(() => controller.abort());
    const slots = await Promise.allSettled(
      Array.from({ length: options.concurrency ?? 1 }, (_, slot) => runSlot(slot)),
    );
    unlink();
    const lock = this.#lock;
    if (lock?.held) await steps.leave(lock.token).catch(() => {});
    if (lock !== null) await releaseQuietly(lock);
    for (const slot of slots) if (slot.status === 'rejected') throw slot.reason;
    options.signal?.throwIfAborted();
  }

  async #runSlot(slot: number): Promise<void> {
    const { signal } = this.#stop.controller;
    while (!signal.aborted) {
      let lock: LockHandle | null = null;
      try {
        this.#joining ??= this.#join();
        lock = await this.#joining;
        const job = await this.#claim(lock, slot);
        if (job.type !== 'job' || signal.aborted) return;
        this.#isInOutage = false;
        this.#running += 1;
        const pauseMs = await this.#process(lock, job).finally(() => (this.#running -= 1));
        await pause(this.#parts.queue.client.clock, pauseMs, signal);
      } catch (error) {
        if (signal.aborted) return;
        if (lock !== null && (!lock.held || isRefusal(error, 'token-not-current'))) this.#abandon(lock);
        else if (!this.#isTemporary(error)) throw error;
        await this.#outlast(error);
      }
    }
  }

  async #join(): Promise<LockHandle> {
    const { queue, steps, options, name } = this.#parts;
    const { ttlMs = WORKER_TTL_MS_DEFAULT, holder, from } = options;
    const { signal } = this.#stop.controller;
    try {
      for (;;) {
        if (!this.#lock?.held)
          this.#lock = await queue.client.lock(steps.lock, { slots: steps.slots, ttlMs, holder, signal });
        const lock = this.#lock;
        try {
          await steps.join(lock.token, { holder: holder ?? name, from });
          return lock;
        } catch (error) {
          if (!isRefusal(error, 'token-not-current')) throw error;
          await releaseQuietly(lock);
        }
      }
    } catch (error) {
      this.#joining = null;
      throw error;
    }
  }

  /** The next slot that needs a lock joins again, even if handlers under this one are still running. */
  #abandon(lock: LockHandle): void {
    if (this.#lock !== lock) return;
    this.#lock = null;
    this.#joining = null;
    this.#isInOutage = false;
    void releaseQuietly(lock);
  }

  async #claim(lock: LockHandle, slot: number): Promise<ClaimResult> {
    const { attempts, follow, onGap } = this.#parts.options;
    const { controller, unlink } = linkedController(this.#stop.controller.signal, lock.signal);
    const onParked = ({ offset, attempts: attempt, error }: ParkedJob): void =>
      this.#reportFailure({ offset, attempt, error: new Error(error), parked: true });
    const { signal } = controller;
    return this.#parts.steps
      .claim(lock.token, { slot, attempts, follow, signal, onGap, onParked })
      .finally(unlink);
  }

  /** A worker that does not follow its log must end, so it waits for room only while its own jobs may free some. */
  #isTemporary(error: unknown): boolean {
    return (
      isRetryable(error) || (isFull(error) && (this.#parts.options.follow !== false || this.#running > 0))
    );
  }

  async #outlast(error: unknown): Promise<void> {
    const { clock } = this.#parts.queue.client;
    const isNew = !this.#isInOutage;
    this.#isInOutage = true;
    const { queue, options } = this.#parts;
    const warn = ({ message }: Error): void =>
      this.#warn(`The worker of queue "${queue.name}" of "${queue.log}" waits: ${message}`);
    if (isNew)
      await awaitNotification(
        options.onOutage ? options.onOutage(error as Error) : warn(error as Error),
        clock,
      );
    await pause(clock, isFull(error) ? FULL_RETRY_DELAY_MS : RETRY_DELAY_MS, this.#stop.controller.signal);
  }

  /** Returns how long the slot must back off. */
  async #process(lock: LockHandle, job: Job): Promise<number> {
    const { steps, options } = this.#parts;
    const { isCommitted, errors } = await this.#runHandler(lock, job);
    const [error] = errors;
    if (isCommitted) {
      this.#failures = 0;
      // No attempt is left to record this error, and it must not go unnoticed.
      if (errors.length > 0 && !(error instanceof TimeLimitError)) throw error;
      return 0;
    }
    if (error instanceof NotStartedError) {
      await steps
        .unclaim(job.claim)
        .catch((refusal: unknown) => refusal instanceof ClaimEndedError || Promise.reject(refusal));
      this.#checkHeld(lock);
      return RETRY_DELAY_MS;
    }
    if (options.signal?.aborted && !(error instanceof TimeLimitError)) {
      await this.#end(lock, () => steps.giveBack(job.claim));
      return 0;
    }
    const { message, exitCode } = Object(error) as { message?: unknown; exitCode?: unknown };
    const failure = {
      error: String(message ?? error),
      exitCode: exitCode === (Number(exitCode) | 0) ? exitCode : null,
      retryDelayMs: options.retryDelayMs,
    };
    const result = await this.#end(lock, () =>
      steps.fail(job.claim, { ...failure, failures: this.#failures }),
    );
    if (result === null) return 0;
    this.#failures = result.failures;
    this.#reportFailure({ offset: job.record.offset, attempt: job.attempt, error, parked: result.parked });
    return result.pauseMs;
  }

  /** `errors` has what the handler or its last commit threw, which may be any value. */
  async #runHandler(lock: LockHandle, job: Job): Promise<{ isCommitted: boolean; errors: unknown[] }> {
    const { queue, steps, handler, options } = this.#parts;
    const { action, client } = queue;
    const { record, attempt } = job;
    let lastCommit = null as Promise<unknown> | null;
    let state = 'open' as 'open' | 'committing' | 'committed';
    let isHandling = true;
    const commit = async (
      signal: AbortSignal,
      writes: readonly Write[] = [],
      surplus?: unknown,
    ): Promise<void> => {
      if (signal.reason instanceof TimeLimitError) throw signal.reason;
      if (state !== 'open' || !isHandling)
        throw new UsageError(
          `${action}: job ${record.offset} is already committed, or its handler has ended`,
        );
      state = 'committing';
      const complete = (): Promise<void> => {
        checkNoOptions(surplus, action);
        return steps.complete(job.claim, writes);
      };
      lastCommit = this.#end(lock, complete, { isCommit: true }).then(
        () => (state = 'committed'),
        (error: unknown) => {
          state = 'open';
          throw error;
        },
      );
      await lastCommit;
    };
    const errors: unknown[] = [];
    try {
      if (!lock.held) throw new NotStartedError();
      await runWithLimit(
        { clock: client.clock, lock, action, timeLimitMs: options.timeLimitMs },
        (signal) => {
          const context = {
            attempt,
            lock,
            signal,
            commit: (writes?: readonly Write[], surplus?: unknown) => commit(signal, writes, surplus),
          };
          return rejectGenerator(handler(record, context), 'the handler', action);
        },
      );
      await (lastCommit ?? commit(lock.signal));
    } catch (error) {
      errors.push(error);
    }
    isHandling = false;
    await lastCommit?.catch(() => {});
    return { isCommitted: state === 'committed', errors };
  }

  /**
   * Retries a step that ends an attempt for as long as the worker has its lock, so that an outage or a full disk costs
   * no finished work. Returns null if an earlier try has ended the attempt.
   */
  async #end<T>(lock: LockHandle, step: () => Promise<T>, { isCommit = false } = {}): Promise<T | null> {
    for (let isIndefinite = false; ;) {
      try {
        this.#checkHeld(lock);
        return await step();
      } catch (error) {
        if (error instanceof ClaimEndedError && (isIndefinite || !isCommit)) return null;
        isIndefinite ||= error instanceof UnknownOutcomeError;
        // A full table refuses a commit only because of the handler's own writes.
        const isTemporary = isRetryable(error) || (isFull(error) && !isCommit);
        if (!isTemporary || this.#stop.controller.signal.aborted)
          throw isIndefinite ? afterDoubt(error) : error;
        await this.#outlast(error);
      }
    }
  }

  /** After this process was paused, the lock's deadline may have passed although its signal is not aborted yet. */
  #checkHeld(lock: LockHandle): void {
    if (lock.held) return;
    throw new LockLostError(`${this.#parts.queue.action}: lock "${lock.name}" (token ${lock.token}) is lost`);
  }

  #reportFailure(failure: WorkFailure): void {
    const { queue, options } = this.#parts;
    const { offset, error, parked } = failure;
    if (options.onFailure) return void runCallback(() => options.onFailure?.(failure));
    this.#warn(`Job ${offset} of "${queue.log}" ${parked ? 'was parked' : 'failed'}: ${error}`);
  }

  #warn(message: string): void {
    this.#parts.logger.log('warn', message, { code: WORKER_CODE });
  }
}
