/**
 * Periodic jobs: every node calls `once`, and one of them runs the job.
 *
 * Invariants:
 *
 * - A run starts only under the job's lock, after a fenced write has counted the attempt.
 * - Every write of the record is conditional on the revision that its writer last saw. So a late result cannot
 *   overwrite a newer attempt, and no attempt starts after a success that it has not seen.
 */

import { LockLostError, RefusedError, UsageError } from '../../base/errors.ts';
import type { LockHandle } from '../lock/lock-handle.ts';
import { type Host, type JobOptions, type JobPlan, planJob } from './job-options.ts';
import { type JobInfo, type JobRecord, listJobs, parseJobRecord, runningKey } from './job-record.ts';
import { JOBS_PREFIX, lockName, unexpectedValueError } from './layout.ts';
import { ClockError, decideRun, formatPeriod, withPeriod } from './periods.ts';
import type { Primitives } from './primitives.ts';
import { releaseQuietly, withTryLock, writeWithRetry } from './steps.ts';

/** What a periodic job receives. */
export interface JobContext {
  /** The job's lock. Pass it to the job's writes. */
  readonly lock: LockHandle;
  /** Aborted when the lock is lost. The job must then stop, because another node may start it. */
  readonly signal: AbortSignal;
  /** The start of the period; see `JobRun.period`. It is the same in all attempts. */
  readonly period: string;
  /** The number of this attempt in the period, starting at 1. */
  readonly attempt: number;
}

/**
 * The result of `jobs.once`. A call is skipped if the period has `succeeded`, its attempts are exhausted, it is
 * `superseded` by a later period, or another run is still `busy` after `waitMs`.
 */
export type JobResult<T> =
  | { readonly type: 'ran'; readonly period: string; readonly attempt: number; readonly value: T }
  | {
      readonly type: 'skipped';
      readonly period: string;
      readonly reason: 'succeeded' | 'attempts-exhausted' | 'superseded' | 'busy';
    };

type Skipped = Extract<JobResult<never>, { type: 'skipped' }>;

interface JobCall extends JobPlan {
  readonly key: string;
  readonly action: string;
  /** When `once` was called, on the client's monotonic clock. */
  readonly calledAt: number;
}

/** A period that still needs a run, with the job's stored record and that record's revision. */
interface DuePeriod {
  readonly type: 'due';
  readonly attempt: number;
  readonly record: JobRecord | null;
  readonly revision: number;
}

const jobLock = (name: string, action: string): string => lockName(name, action, { suffix: '.once' });

const isRefusal = (error: unknown, ...reasons: string[]): boolean =>
  error instanceof RefusedError && reasons.includes(error.reason);

function failureExitCode(error: unknown): number {
  const code = (error as { exitCode?: number } | null)?.exitCode;
  return code !== undefined && Number.isSafeInteger(code) && code !== 0 ? code : 1;
}

/** Jobs that run on one node per period, available as `client.jobs`. */
export class Jobs {
  readonly #client: Primitives;
  readonly #host: Host;

  constructor(client: Primitives, host: Host) {
    this.#client = client;
    this.#host = host;
  }

  /**
   * Runs `job` unless it has succeeded in the current period. Call it on every node, from cron or a timer. The period is
   * fixed by this machine's clock at the time of the call, so a run may cross midnight.
   *
   * While one node runs the job, the others wait. If the job throws, the call records the failure and rejects with that
   * error. The next waiting node then runs the job, as it does if this one dies before recording its success.
   *
   * @throws ClockError if this machine's clock is outside the years 2026 to 2099, or before the last 16 periods run
   * @throws LockLostError if the lock was lost during the run, which then does not count as a success
   */
  async once<T>(
    name: string,
    options: JobOptions,
    job: (context: JobContext) => T | Promise<T>,
  ): Promise<JobResult<T>> {
    const action = `Cannot run job "${name}"`;
    const jobLockName = jobLock(name, action);
    if (typeof job !== 'function') throw new UsageError(`${action}: the job is not a function`);
    const client = this.#client;
    const call = {
      ...planJob(options, this.#host, action),
      key: JOBS_PREFIX + name,
      action,
      calledAt: client.clock.now(),
    };
    // Check before locking, so that a call for a finished period writes nothing.
    const initialCheck = await this.#check(call);
    if (initialCheck.type === 'skipped') return initialCheck;
    const { ttlMs, waitMs, signal, onQueued, holder } = options;
    const lock = await client
      .lock(jobLockName, { ttlMs, waitMs, signal, onQueued, holder })
      .catch((error: unknown) => {
        if (isRefusal(error, 'wait-cancelled', 'lock-is-held')) return null;
        throw error;
      });
    if (lock === null) return { type: 'skipped', period: formatPeriod(call.period), reason: 'busy' };
    try {
      for (;;) {
        const due = await this.#check(call);
        if (due.type === 'skipped') return due;
        const started = await this.#start(call, due, lock);
        if (started !== null) return await this.#run(call, started, lock, job);
      }
    } finally {
      await releaseQuietly(lock);
    }
  }

  async #check({ key, action, period, attempts, calledAt }: JobCall): Promise<DuePeriod | Skipped> {
    const entry = await this.#client.kv.get(key);
    const record = entry && parseJobRecord(entry);
    if (entry !== null && record === null) throw unexpectedValueError(entry, action);
    const decision = decideRun(record?.periods ?? [], period, {
      attempts,
      waitedMs: this.#client.clock.now() - calledAt,
    });
    if (decision.type === 'run')
      return { type: 'due', attempt: decision.attempt, record, revision: entry?.revision ?? 0 };
    if (decision.type === 'skip')
      return { type: 'skipped', period: formatPeriod(period), reason: decision.reason };
    throw new ClockError(
      `${action}: this machine's clock is in period ${formatPeriod(period)}, but the last run was in ${record?.lastRun.period}; set the clock, or delete the job if that run's clock was wrong`,
    );
  }

  /** Records the start of an attempt. Returns null if the lock's previous holder has recorded its result meanwhile. */
  async #start(
    call: JobCall,
    due: DuePeriod,
    lock: LockHandle,
  ): Promise<{ record: JobRecord; revision: number } | null> {
    const { key, period, everyMs, timeZone, overdueAfterMs, node } = call;
    const { attempt } = due;
    const startedAt = Math.round(this.#host.now());
    const run = { period: formatPeriod(period), attempt, node, token: lock.token, startedAt };
    const record: JobRecord = {
      everyMs,
      timeZone,
      overdueAfterMs,
      firstRunAt: due.record?.firstRunAt ?? startedAt,
      lastSuccessAt: due.record?.lastSuccessAt ?? null,
      lastRun: { ...run, finishedAt: null, status: 'running', exitCode: null },
      periods: withPeriod(due.record?.periods ?? [], { ...period, attempts: attempt, succeeded: false }),
    };
    const put = { put: key, value: JSON.stringify(record), ifRevision: due.revision };
    const marker = { put: runningKey(key), value: String(lock.token), bound: true };
    try {
      return { record, revision: await writeWithRetry(this.#client, [put, marker], { lock }) };
    } catch (error) {
      if (isRefusal(error, 'revision-differs')) return null;
      throw error;
    }
  }

  async #run<T>(
    { key, action, period }: JobCall,
    { record, revision }: { readonly record: JobRecord; readonly revision: number },
    lock: LockHandle,
    job: (context: JobContext) => T | Promise<T>,
  ): Promise<JobResult<T>> {
    const { period: label, attempt } = record.lastRun;
    const lockLostError = (): LockLostError =>
      new LockLostError(
        `${action}: lock "${lock.name}" (token ${lock.token}) was lost, so the run does not count`,
      );
    // This write is not fenced: a result is valid after the lease has expired, unless another attempt has started.
    const finish = (exitCode: number): Promise<number> => {
      const succeeded = exitCode === 0;
      const finishedAt = Math.round(this.#host.now());
      const finished: JobRecord = {
        ...record,
        lastSuccessAt: succeeded ? finishedAt : record.lastSuccessAt,
        lastRun: { ...record.lastRun, finishedAt, status: succeeded ? 'succeeded' : 'failed', exitCode },
        periods: withPeriod(record.periods, { ...period, attempts: attempt, succeeded }),
      };
      return writeWithRetry(this.#client, [
        { put: key, value: JSON.stringify(finished), ifRevision: revision },
      ]);
    };
    if (!lock.held) throw lockLostError();
    let value: T;
    try {
      value = await job({ lock, signal: lock.signal, period: label, attempt });
    } catch (error) {
      if (!lock.held) throw Object.assign(lockLostError(), { cause: error });
      // The attempt is already counted, so the job's error matters more than a failure to record it.
      await finish(failureExitCode(error)).catch(() => {});
      throw error;
    }
    // The job may have returned early because its signal was aborted.
    if (!lock.held) throw lockLostError();
    await finish(0).catch((error: unknown) => {
      throw isRefusal(error, 'revision-differs') ? lockLostError() : error;
    });
    return { type: 'ran', period: label, attempt, value };
  }

  /** Lists the jobs with their last runs, sorted by name. `overdue` is by this machine's clock. */
  async list(): Promise<JobInfo[]> {
    const { entries } = await this.#client.kv.snapshot(JOBS_PREFIX);
    return listJobs(entries, this.#host.now());
  }

  /**
   * Deletes a job's run history, so that it is no longer listed and its current period can run again.
   *
   * @throws RefusedError with reason lock-is-held if the job is running, or no-such-key
   */
  async delete(name: string): Promise<void> {
    const action = `Cannot delete job "${name}"`;
    await withTryLock(this.#client, jobLock(name, action), action, (lock) =>
      this.#client.kv.delete(JOBS_PREFIX + name, { lock }),
    );
  }
}
