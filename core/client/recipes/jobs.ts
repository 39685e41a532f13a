/**
 * Periodic jobs: every node calls `once`, and one of them runs the job.
 *
 * Invariants:
 *
 * - A run starts only under the job's lock, after a fenced write has counted the attempt.
 * - Every write of the record is conditional on the revision that its writer last saw. So a late result cannot
 *   overwrite a newer attempt, and no attempt starts after a success that it has not seen.
 */

import { LockLostError, type RefusedError, UsageError } from '../../base/errors.ts';
import { LOCK_NAME_PATTERN } from '../../base/limits.ts';
import { sleep } from '../../base/ports.ts';
import { rejectGenerator } from '../callbacks.ts';
import type { LockHandle } from '../options/lock-handle.ts';
import { checkNoOptions } from '../options/validate-names.ts';
import { isRefusal } from '../request/outcome.ts';
import type { Startup } from '../request/retry.ts';
import { firstWithin, fullTableWarning, writeState } from './full-tables.ts';
import { type Host, type JobOptions, type JobPlan, planJob, zoneOf } from './job-options.ts';
import {
  finishedRecord,
  historyFor,
  type JobInfo,
  type JobRecord,
  listJobs,
  parseJobRecord,
  recordForms,
  runningKey,
} from './job-record.ts';
import { claimRun, countedTime, timeToStore, zoneToStore } from './job-zone.ts';
import { JOBS_PREFIX, lockName, unexpectedValueError } from './layout.ts';
import {
  type AttemptedPeriod,
  ClockError,
  decideRun,
  formatPeriod,
  intendedTime,
  isSameSchedule,
  type Period,
  periodAt,
  periodEndsAt,
  withPeriod,
} from './periods.ts';
import { linkedController, type Primitives, releaseQuietly, withTryLock } from './steps.ts';
import { runWithLimit } from './time-limit.ts';

/** The least wait for another node's run. A slow cluster or a failover must not cost the run of a short period. */
const STANDBY_MS_MIN = 60_000;
/** At the very end of its period, a call still waits for the cluster for the length of a period, within these bounds. */
const START_WAIT_MS = { min: 5_000, max: 30_000 };

/** What a periodic job receives. */
export interface JobContext {
  /** The job's lock. Pass it to the job's writes. */
  readonly lock: LockHandle;
  /** Aborted when the lock is lost, by `stop` and at the time limit. The job must then stop. */
  readonly signal: AbortSignal;
  /** The start of the period; see `JobRun.period`. It is the same in all attempts. */
  readonly period: string;
  /** The number of this attempt in the period, starting at 1. */
  readonly attempt: number;
}

/**
 * The result of `jobs.once`. A call is skipped if the period has `succeeded`, its attempts are exhausted, it is
 * `superseded` by a later period, or another run is still `busy` after `waitMs`. `warning` explains a skip that needs
 * attention: another run outlasted the whole wait, or the job's schedule has changed.
 */
export type JobResult<T> =
  | { readonly type: 'ran'; readonly period: string; readonly attempt: number; readonly value: T }
  | {
      readonly type: 'skipped';
      readonly period: string;
      readonly reason: 'succeeded' | 'attempts-exhausted' | 'superseded' | 'busy';
      readonly warning?: string;
    };

type Skipped = Extract<JobResult<never>, { type: 'skipped' }>;

interface JobCall extends JobPlan {
  readonly name: string;
  readonly key: string;
  readonly action: string;
  readonly options: JobOptions;
  readonly period: Period;
  /** The time that selected the period. */
  readonly at: number;
  readonly warn: (error: RefusedError) => void;
}

/** A job's record and that record's revision. */
interface Stored {
  readonly record: JobRecord | null;
  readonly revision: number;
}

/** A period that still needs a run. */
interface DuePeriod extends Stored {
  readonly type: 'due';
  readonly attempt: number;
}

const settingsOf = ({ everyMs, everyMonths, timeZone, overdueAfterMs }: JobPlan) => ({
  everyMs,
  everyMonths,
  timeZone: zoneToStore(timeZone),
  overdueAfterMs,
});

/** For how long after its start a call waits, if it is for the period of the time `at`. */
const periodWaitMs = (plan: JobPlan, at: number, leastMs: number): number =>
  Math.max(periodEndsAt(at, plan) - plan.calledAt, leastMs);

/** The stored periods as they count for this call. `hasClaimed`: they differ from the record, which must follow. */
function historyOf(
  record: JobRecord | null,
  call: JobCall,
): { history: AttemptedPeriod[]; hasClaimed: boolean } {
  const history = historyFor(record, call);
  const claimed = call.hasOwnZone ? null : claimRun(history, call.at, call);
  return { history: claimed ?? history, hasClaimed: claimed !== null };
}

/** The schedule of a call at `at`, and the time and the period for which it counts. */
function placeCall(plan: JobPlan, at: number, record: JobRecord | null, host: Host) {
  const schedule = { ...plan, timeZone: zoneOf(plan, record?.timeZone, host) };
  const counted = countedTime(record, at, schedule, plan.timeZone);
  return { ...schedule, at: counted, period: periodAt(counted, schedule) };
}

/** The time that a call stands for. Its timer may fire early by the recorded zone, or by the machine's. */
function timeOfCall(plan: JobPlan, record: JobRecord | null, host: Host): number {
  const [inRecorded, onMachine] = [zoneOf(plan, record?.timeZone, host), plan.timeZone].map((timeZone) => {
    const schedule = { ...plan, timeZone };
    return Math.floor(intendedTime(historyFor(record, schedule), plan.calledAt, schedule));
  }) as [number, number];
  return placeCall(plan, onMachine, record, host).at > onMachine ? onMachine : inRecorded;
}

const jobLock = (name: string, action: string): string => lockName(name, action, { suffix: '.once' });

function failureExitCode(error: unknown): number {
  const code = (error as { exitCode?: number } | null)?.exitCode;
  return code !== undefined && Number.isSafeInteger(code) && code !== 0 ? code : 1;
}

/** Jobs that run on one node per period, available as `client.jobs`. */
export class Jobs {
  readonly #client: Primitives;
  readonly #host: Host;
  readonly #startup: Startup;

  constructor(client: Primitives, host: Host, startup: Startup) {
    this.#client = client;
    this.#host = host;
    this.#startup = startup;
  }

  /**
   * Runs `job` unless it has succeeded in the current period. Call it on every node, from cron or a timer. The period is
   * fixed by this machine's clock at the time of the call, so a run may cross midnight.
   *
   * While one node runs the job, the others wait for one period's length, and at least a minute. If the job throws, the call records the
   * failure and rejects with that error. The next waiting node then runs the job, as it does if this one dies
   * before recording its success.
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
    jobLock(name, action);
    if (typeof job !== 'function') throw new UsageError(`${action}: the job is not a function`);
    const plan = planJob(options, this.#host, action);
    const key = JOBS_PREFIX + name;
    const { clock } = this.#client;
    const startedAt = clock.now();
    const left = (durationMs: number): number => Math.max(0, startedAt + durationMs - clock.now());
    const {
      controller: { signal },
      unlink,
    } = linkedController(options.signal, options.stop);
    const { onOutage, waitMs = Number.POSITIVE_INFINITY } = options;
    let lock: LockHandle | null = null;
    try {
      const leastMs = Math.max(START_WAIT_MS.min, Math.min(plan.everyMs, START_WAIT_MS.max));
      const startWaitMs = Math.min(
        waitMs,
        periodWaitMs(plan, intendedTime([], plan.calledAt, plan), leastMs),
      );
      const stored = await this.#startup.run(() => this.#read(key, action), {
        signal,
        onOutage,
        waitMs: startWaitMs,
      });
      const at = timeOfCall(plan, stored.record, this.#host);
      const warn = fullTableWarning(
        this.#startup.logger,
        `job "${name}" continues without its ephemeral key`,
      );
      const call = { ...placeCall(plan, at, stored.record, this.#host), name, key, action, options, warn };
      // Check before locking, so that a call for a finished period does not queue.
      const initialCheck = await this.#check(call, stored);
      if (initialCheck.type === 'skipped') return initialCheck;
      if (at > plan.calledAt) await sleep(clock, left(at - plan.calledAt));
      // A run may fail after its period has ended. The limit keeps calls from piling up behind a hung job.
      const standbyMs = left(periodWaitMs(call, call.at, Math.max(plan.everyMs, STANDBY_MS_MIN)));
      lock = await this.#acquire(call, Math.min(waitMs, standbyMs), signal);
      if (lock === null && standbyMs < waitMs) return await this.#periodOver(call);
      if (lock === null) return { type: 'skipped', period: formatPeriod(call.period), reason: 'busy' };
      for (;;) {
        const latest = await this.#read(key, action);
        // A node in another zone may have made the job's first run meanwhile.
        const current = { ...call, ...placeCall(plan, at, latest.record, this.#host) };
        const due = await this.#check(current, latest);
        if (due.type === 'skipped') return due;
        const started = await this.#start(current, due, lock);
        if (started !== null) return await this.#run(current, started, lock, job);
      }
    } finally {
      unlink();
      if (lock !== null) await releaseQuietly(lock);
    }
  }

  /** Returns null if the lock is still held after `limitMs`. */
  async #acquire(
    { name, action, options }: JobCall,
    limitMs: number,
    signal: AbortSignal,
  ): Promise<LockHandle | null> {
    const { ttlMs, onQueued, holder, onOutage } = options;
    try {
      return await this.#startup.run(
        (waitMs) => this.#client.lock(jobLock(name, action), { ttlMs, waitMs, signal, onQueued, holder }),
        { signal, onOutage, waitMs: limitMs },
      );
    } catch (error) {
      if (isRefusal(error, 'wait-cancelled', 'lock-is-held')) return null;
      throw error;
    }
  }

  async #periodOver(call: JobCall): Promise<Skipped> {
    const { name, key, action } = call;
    const period = formatPeriod(call.period);
    const run = (await this.#read(key, action)).record?.lastRun;
    const cause =
      run?.status === 'running'
        ? `the run of period ${run.period} on ${JSON.stringify(run.node)} has not ended`
        : `lock "${jobLock(name, action)}" is still held`;
    const warning = `Skipped job "${name}": period ${period} is over, and ${cause}`;
    return { type: 'skipped', period, reason: 'superseded', warning };
  }

  async #read(key: string, action: string): Promise<Stored> {
    const entry = await this.#client.kv.get(key);
    const record = entry && parseJobRecord(entry);
    if (entry !== null && record === null) throw unexpectedValueError(entry, action);
    return { record, revision: entry?.revision ?? 0 };
  }

  /** Stores changed settings although nothing runs. The old ones would make the job overdue at the wrong time. */
  async #skip(call: JobCall, { record, revision }: Stored, reason: Skipped['reason']): Promise<Skipped> {
    const skipped = { type: 'skipped', period: formatPeriod(call.period), reason } as const;
    if (record === null || reason === 'superseded') return skipped;
    // A default zone is recorded only by a run, so that the record shows whether some caller still uses UTC.
    const settings = { ...settingsOf(call), timeZone: call.hasOwnZone ? call.timeZone : record.timeZone };
    const isSame = isSameSchedule(record, settings);
    const { history, hasClaimed } = historyOf(record, call);
    const hasChanged = !isSame || hasClaimed || record.overdueAfterMs !== call.overdueAfterMs;
    // A running job needs the record's revision to store its result.
    if (hasChanged && record.lastRun.status !== 'running') {
      const value = JSON.stringify({ ...record, ...settings, periods: history });
      // If this write fails, the next call repeats it.
      await this.#client.kv.put(call.key, value, { ifRevision: revision }).catch(() => {});
    }
    if (isSame) return skipped;
    const warning = `Skipped job "${call.name}": its schedule has changed, and it already ran in the new period ${skipped.period}; delete the job to run it again now`;
    return { ...skipped, warning };
  }

  async #check(call: JobCall, stored: Stored): Promise<DuePeriod | Skipped> {
    const { action, period } = call;
    const { record } = stored;
    const decision = decideRun(historyOf(record, call).history, period, call);
    if (decision.type === 'run') return { type: 'due', attempt: decision.attempt, ...stored };
    if (decision.type === 'skip') return this.#skip(call, stored, decision.reason);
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
    const { key, action, period, node, warn } = call;
    const { history } = historyOf(due.record, call);
    const at = call.hasOwnZone ? call.at : timeToStore(history, call.at, call, due.record?.timeZone);
    const { attempt } = due;
    const startedAt = Math.round(this.#host.now());
    const run = { period: formatPeriod(period), attempt, node, token: lock.token, startedAt };
    const record: JobRecord = {
      ...settingsOf(call),
      firstRunAt: due.record?.firstRunAt ?? startedAt,
      lastSuccessAt: due.record?.lastSuccessAt ?? null,
      lastRun: { ...run, finishedAt: null, status: 'running', exitCode: null },
      periods: withPeriod(history, { ...period, attempts: attempt, succeeded: false, at }, call),
    };
    const put = { put: key, value: JSON.stringify(record), ifRevision: due.revision };
    const marker = { put: runningKey(key), value: String(lock.token), bound: true };
    // A run whose success could not be recorded would be repeated, so it must not start.
    const shorten = (bytes: number) =>
      firstWithin(bytes, recordForms(finishedRecord(record, 0, startedAt))) &&
      firstWithin(bytes, recordForms(record));
    try {
      const fallback = { optional: [marker], shorten, warn };
      return { record, revision: await writeState(this.#client, [put], { action, lock }, fallback) };
    } catch (error) {
      if (isRefusal(error, 'revision-differs')) return null;
      throw error;
    }
  }

  async #run<T>(
    { key, action, warn, options: { timeLimitMs, stop, finishesWork } }: JobCall,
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
      const finished = finishedRecord(record, exitCode, Math.round(this.#host.now()));
      const put = { put: key, value: JSON.stringify(finished), ifRevision: revision };
      const shorten = (bytes: number) => firstWithin(bytes, recordForms(finished));
      return writeState(this.#client, [put], { action }, { shorten, warn });
    };
    if (!lock.held) throw lockLostError();
    let value: T;
    try {
      value = await runWithLimit(
        { clock: this.#client.clock, lock, action, timeLimitMs, stop, finishesWork },
        (signal) => rejectGenerator(job({ lock, signal, period: label, attempt }), 'the job', action),
      );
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
    checkNoOptions(arguments[0], 'Cannot list the jobs');
    const { entries } = await this.#client.kv.snapshot(JOBS_PREFIX);
    const jobs = listJobs(entries, this.#host.now());
    // A run that started on a full table has no ephemeral key, so its lock shows whether it is lost.
    for (const [index, job] of jobs.entries()) {
      const lock = `${job.name}.once`;
      if (job.lastRun.status !== 'lost' || !LOCK_NAME_PATTERN.test(lock)) continue;
      const [grant] = (await this.#client.locks.find(lock))?.grants ?? [];
      if (grant?.token === job.lastRun.token && grant.remainingMs > 0)
        jobs[index] = { ...job, lastRun: { ...job.lastRun, status: 'running' } };
    }
    return jobs;
  }

  /**
   * Deletes a job's run history, so that it is no longer listed and its current period can run again.
   *
   * @throws RefusedError with reason lock-is-held if the job is running, or no-such-key
   */
  async delete(name: string): Promise<void> {
    const action = `Cannot delete job "${name}"`;
    checkNoOptions(arguments[1], action);
    await withTryLock(this.#client, jobLock(name, action), action, (lock) =>
      this.#client.kv.delete(JOBS_PREFIX + name, { lock }),
    );
  }
}
