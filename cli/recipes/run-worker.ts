/**
 * Runs the CMD of `bramble work` for each job.
 *
 * Invariant: a job is completed only after CMD has exited with 0, and without --finishes-work only if no termination
 * signal came first. With --results, every process must also have closed CMD's stdout.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { RefusedError } from '../../core/base/errors.ts';
import { RECORD_BYTES_MAX } from '../../core/base/limits.ts';
import { describeSkippedGap, withGapRemedy } from '../../core/client/data/gap-errors.ts';
import { startWaitMs } from '../../core/client/recipes/consumers.ts';
import { NotStartedError } from '../../core/client/recipes/queue/worker.ts';
import { isRefusal } from '../../core/client/request/outcome.ts';
import { outlastOutage } from '../../core/client/request/retry.ts';
import type {
  Client,
  LockHandle,
  LogRecord,
  WorkContext,
  WorkFailure,
  WorkOptions,
} from '../../core/index.ts';
import { hasExplicitTimeout, outageReporter } from '../../host/connection/client.ts';
import { notice } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { refuseFormerHolder } from '../../service-manager/job/inherited-tokens.ts';
import type { JobEnd } from '../../service-manager/job/job.ts';
import { type RunResult, type Supervisor, supervise } from '../../service-manager/supervisor/supervisor.ts';
import { TaggedCommits } from './result-origin.ts';
import { findResultsConflict } from './results-log.ts';

/** The rest of a transaction's size is for the job's key, its tag and the log's name. */
const RESULT_BYTES_MAX = RECORD_BYTES_MAX - 1_024;
/** How long to wait for the stderr of a terminated CMD. A suspended wrapper does not report it. */
const REPORT_WAIT_MS = 1_000;
const OPEN_OUTPUT_REMEDY = `End the script with "wait", or redirect that process's stdout and stderr`;

export interface WorkerPlan {
  readonly log: string;
  readonly name: string;
  readonly results: string | null;
  readonly isTagged: boolean;
  readonly graceMs: number | null;
  readonly timeLimitMs: number | null;
  readonly skipGaps: boolean;
  readonly options: WorkOptions & { readonly concurrency: number; readonly attempts: number };
}

/** The message is what a parked job stores: the end of stderr, and the cause if that is not CMD's own exit. */
class AttemptError extends Error {
  readonly exitCode: number;
  readonly outcome: string;

  constructor(exitCode: number, stderr: string, cause: string | null) {
    super(cause === null ? stderr : `${stderr.trimEnd()}\nthe command ${cause}`.trimStart());
    this.exitCode = exitCode;
    this.outcome = cause ?? `failed with exit code ${exitCode}`;
  }
}

const SUSPENDED = new Error('the worker is suspended');

export function runWorker(context: Context, plan: WorkerPlan): Promise<number> {
  return supervise(context, { waitMs: startWaitMs(plan.options) }, async (client, supervisor) => {
    await refuseFormerHolder(context, client, client.queues.steps(plan.log, plan.name).lock);
    return new CommandWorker(context, plan, client, supervisor).run();
  });
}

class CommandWorker {
  readonly #context: Context;
  readonly #plan: WorkerPlan;
  readonly #client: Client;
  readonly #main: Supervisor;
  /** One for each concurrent job. */
  readonly #supervisors: readonly Supervisor[];
  readonly #free: Supervisor[];
  /** A supervisor whose CMD is running learns of a signal before the others. */
  readonly #interrupted: AbortSignal;
  /** Stops the current call of `work` gracefully, for a cause other than a signal. */
  #stop = new AbortController();
  #stdoutExit: number | null = null;
  /** The outcome of the check of --results, which runs once each time the worker joins. */
  readonly #conflicts = new WeakMap<LockHandle, Promise<Error | null>>();
  #taggedCommits: TaggedCommits | undefined;

  constructor(context: Context, plan: WorkerPlan, client: Client, main: Supervisor) {
    this.#context = context;
    this.#plan = plan;
    this.#client = client;
    this.#main = main;
    this.#supervisors = Array.from({ length: plan.options.concurrency }, (_, slot) =>
      slot === 0 ? main : main.forSlot(slot),
    );
    this.#interrupted = AbortSignal.any(this.#supervisors.map(({ interrupted }) => interrupted));
    this.#free = this.#supervisors.toReversed();
    context.outliveStdout((failed) => {
      this.#stdoutExit = failed ? EXIT.unknown : EXIT.fine;
      this.#stop.abort();
    });
  }

  async run(): Promise<number> {
    const working = this.#work();
    try {
      // After a signal, an outage ends the wait only once the last CMD has exited.
      const ends = this.#supervisors.map((supervisor) => supervisor.unlessAbandoned(working));
      await Promise.allSettled(ends);
      await ends[0];
    } catch (error) {
      if (this.#stdoutExit !== null) return this.#stdoutExit;
      // A signal is the normal end of a worker that follows its log.
      const isSignal = this.#supervisors.some(({ interrupted }) => interrupted.reason === error);
      if (!isSignal || this.#plan.options.follow === false)
        throw withGapRemedy(error, '--skip-gaps continues');
    } finally {
      for (const { job } of this.#supervisors.slice(1)) await job.close();
    }
    return EXIT.fine;
  }

  async #work(): Promise<void> {
    const context = this.#context;
    const { log, name, skipGaps, options } = this.#plan;
    const interrupted = this.#interrupted;
    const onOutage = outageReporter(context);
    const onGap = (error: Error): void => context.output.message(describeSkippedGap(error));
    const startWait = {
      waitMs: hasExplicitTimeout(context) ? 0 : startWaitMs(options),
      signal: interrupted,
      onOutage,
    };
    if (this.#plan.results === log)
      context.output.message(
        `Warning: --results is the log of jobs, so each result becomes a new job of "${log}"`,
      );
    await outlastOutage(this.#client.clock, () => this.#prepareResults(), startWait);
    for (;;) {
      try {
        return await this.#client.queues.work(log, name, (record, attempt) => this.#handle(record, attempt), {
          ...options,
          signal: AbortSignal.any([interrupted, this.#stop.signal]),
          onOutage,
          onGap: skipGaps ? onGap : undefined,
          onFailure: (failure) => this.#report(failure),
        });
      } catch (error) {
        if (error !== SUSPENDED) throw error;
      }
      notice(context, `This worker of "${name}" is suspended, so it has left the queue until it continues.`);
      await this.#main.job.whenResumed();
      this.#stop = new AbortController();
    }
  }

  async #prepareResults(): Promise<void> {
    const client = this.#client;
    const { log, results } = this.#plan;
    if (results === null) return;
    // A mistyped command must not leave a log behind, and a full disk refuses to create even a log that exists.
    await client.read(log, { limit: 0 });
    await client
      .read(results, { limit: 0 })
      .catch((error: unknown) =>
        isRefusal(error, 'no-such-log') ? client.logs.create(results) : Promise.reject(error),
      )
      .catch((error: unknown) => isRefusal(error, 'log-exists') || Promise.reject(error));
  }

  async #handle(record: LogRecord, work: WorkContext): Promise<void> {
    const { attempt, lock, commit } = work;
    const { settings, output } = this.#context;
    const { log, name, results } = this.#plan;
    const { offset } = record;
    if (!this.#conflicts.has(lock))
      this.#conflicts.set(lock, findResultsConflict(this.#client, this.#plan, lock));
    const conflict = await this.#conflicts.get(lock);
    if (conflict) this.#leave(conflict);
    const supervisor = this.#free.pop() as Supervisor;
    const stdout = await this.#runCommand(supervisor, record, attempt, lock).finally(() =>
      this.#free.push(supervisor),
    );
    try {
      if (results !== null && this.#plan.isTagged) {
        this.#taggedCommits ??= new TaggedCommits(this.#client, { log, name, results });
        await this.#taggedCommits.commit(record, stdout, work);
      } else await commit(results === null || stdout.length === 0 ? [] : [{ append: results, data: stdout }]);
    } catch (error) {
      // The log of results is gone or guarded, which is no fault of this job.
      if (error instanceof RefusedError && error.reason !== 'token-not-current') this.#stop.abort(error);
      throw error;
    }
    if (settings.switch('json')) await output.json({ log, queue: name, offset, attempt });
  }

  /** Resolves to the captured stdout if the job is done. */
  async #runCommand(
    supervisor: Supervisor,
    record: LogRecord,
    attempt: number,
    lock: LockHandle,
  ): Promise<Buffer> {
    const { log, name, results, graceMs, timeLimitMs } = this.#plan;
    const { job } = supervisor;
    if (job.isSuspended) this.#leave(SUSPENDED);
    // After a suspend, the wrapper may not have reported the end of the previous run yet.
    await job.whenIdle();
    this.#interrupted.throwIfAborted();
    const suspension = watchSuspension(supervisor, lock, this.#client);
    const result = await supervisor
      .run(this.#client, lock, {
        variables: {
          BRAMBLE_LOG: log,
          BRAMBLE_QUEUE: name,
          BRAMBLE_OFFSET: String(record.offset),
          BRAMBLE_ATTEMPT: String(attempt),
        },
        input: record.data,
        capture: {
          stdoutBytesMax: results === null ? null : RESULT_BYTES_MAX,
          limitAtMs: timeLimitMs === null ? null : this.#client.clock.now() + timeLimitMs,
        },
        signal: suspension.signal,
        graceMs,
        timeLimitMs,
      })
      .finally(suspension.stop);
    if (suspension.signal.aborted) this.#leave(SUSPENDED);
    const exit = await this.#exitCode(result, lock);
    if (exit !== EXIT.fine || !this.#context.settings.switch('finishes-work'))
      this.#returnIfInterrupted(record);
    return this.#outputOf(result, exit, record);
  }

  /** After a termination signal, gives the job back without using an attempt. */
  #returnIfInterrupted({ log, offset }: LogRecord): void {
    if (!this.#interrupted.aborted) return;
    const { program } = this.#main;
    this.#context.output.message(`${program} was interrupted, so job ${offset} of "${log}" will run again`);
    throw this.#interrupted.reason;
  }

  /** Throws if the attempt has failed. */
  async #outputOf(result: RunResult, exit: number, record: LogRecord): Promise<Buffer> {
    const { captured, stopped: isOverLimit } = result.end as Extract<JobEnd, { type: 'ended' }>;
    const report = isOverLimit
      ? Promise.race([captured, sleep(REPORT_WAIT_MS, undefined, { ref: false })])
      : captured;
    const { stdout, stderr = '', isOpen } = (await report) ?? {};
    if (stdout === null)
      throw new AttemptError(exit, stderr, `wrote more than ${RESULT_BYTES_MAX} bytes to stdout`);
    if (exit !== EXIT.fine)
      throw new AttemptError(exit, stderr, isOverLimit ? 'exceeded its time limit' : null);
    if (stdout === undefined) throw new AttemptError(exit, stderr, 'ended, but its output was lost');
    if (isOpen && this.#plan.results !== null) {
      this.#returnIfInterrupted(record);
      throw new AttemptError(
        exit,
        stderr,
        `exited while a background process kept its stdout open. ${OPEN_OUTPUT_REMEDY}`,
      );
    }
    // Without --results, the output goes to the worker's own stdout and stderr, and nothing is stored.
    if (isOpen)
      this.#context.output.message(
        `Warning: the output of job ${record.offset} of "${record.log}" may be incomplete, because a background process of ${this.#main.program} kept it open. ${OPEN_OUTPUT_REMEDY}`,
      );
    return Buffer.from(stdout, 'base64');
  }

  /** Throws if CMD has not ended by itself or at its time limit. */
  async #exitCode(result: RunResult, lock: LockHandle): Promise<number> {
    const { end } = result;
    const exit = result.exitCode();
    if (end.type === 'too-late') throw new NotStartedError();
    // Every further job would fail in the same way.
    if (end.type === 'failed')
      this.#leave(new CommandError('bramble work: cannot start a job, so the worker stops', exit));
    if (!result.isStopped && !(end.type === 'ended' && end.hasWrapperDied)) return exit;
    // The attempt then counts as a crash. The worker joins the queue again, unless its wrapper has died.
    await lock.release().catch(() => {});
    throw new CommandError(`${this.#main.program} was stopped`, exit);
  }

  /** Gives the job back, and ends the call of `work` with `reason` once the other jobs have ended. */
  #leave(reason: Error): never {
    this.#stop.abort(reason);
    throw reason;
  }

  #report({ offset, attempt, error, parked }: WorkFailure): void {
    const { log, options } = this.#plan;
    const job = `Job ${offset} of "${log}"`;
    const cause =
      error instanceof AttemptError ? `${this.#main.program} ${error.outcome}` : (error as Error).message;
    this.#context.output.message(
      parked
        ? `${job} is parked: ${cause}`
        : `${job} will be retried: ${cause} (attempt ${attempt} of ${options.attempts})`,
    );
  }
}

/**
 * Aborts once the wrapper has been suspended (Ctrl-Z, SIGSTOP) for the lock's TTL. This process keeps renewing the lock,
 * so the job would otherwise never pass to another worker.
 */
function watchSuspension(
  { job }: Supervisor,
  lock: LockHandle,
  { clock }: Client,
): { readonly signal: AbortSignal; readonly stop: () => void } {
  const suspended = new AbortController();
  let runningAt = clock.now();
  const stop = lock.onRenewed(() => {
    if (!job.isSuspended) runningAt = clock.now();
    else if (clock.now() - runningAt >= lock.ttlMs) suspended.abort();
  });
  return { signal: suspended.signal, stop };
}
