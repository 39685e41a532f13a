/**
 * The steps of a worker. They depend on no state between calls, so a worker can send each through another gateway.
 *
 * Invariant: a job ends only in a transaction that deletes its key on the condition of the claim's revision. So it ends
 * exactly once.
 */

import { CODES } from '../../../base/codes.ts';
import { RefusedError, UsageError } from '../../../base/errors.ts';
import { cursorAt } from '../../data/log-record.ts';
import {
  checkFunction,
  checkNonNegativeInteger,
  checkSignal,
  checkWait,
  formatValue,
} from '../../options/arguments.ts';
import { CHECK_OPTIONS } from '../../options/schemas.ts';
import type { OnceOptions, Write } from '../../options/types.ts';
import { checkNoOptions, knownOptions } from '../../options/validate-names.ts';
import { isRefusal } from '../../request/outcome.ts';
import { parseCursor, positionAt, withHistory } from '../consumer-position.ts';
import { explainFullTable } from '../steps.ts';
import { type ClaimResult, Dispatcher, formatClaim, ignoreConflict, workerGoneError } from './dispatcher.ts';
import {
  delayKey,
  givenBack,
  type JobId,
  type JobValue,
  jobKey,
  NO_RETRIES,
  parseJob,
  type Queue,
  type QueuePosition,
  readView,
  WORKERS_MAX,
  workerKey,
} from './layout.ts';
import type { QueueMemories, QueueMemory } from './memory.ts';
import { ERROR_CHARACTERS_MAX, ensureParkedLog, type ParkedJob, parkWrites } from './parked-log.ts';
import { JOBS_PER_TURN_MAX } from './plan.ts';
import {
  cancelReservation,
  LOG_SEEN_MS_MAX,
  type ReservedJob,
  reservationsOf,
  type SlotMemory,
} from './reservations.ts';
import { forNextAttempt } from './suspects.ts';

export const WORKER_TTL_MS_DEFAULT = 10_000;
export const ATTEMPTS_DEFAULT = 3;
export const RETRY_DELAY_MS_DEFAULT = 1_000;
/** A retry delay doubles up to this, unless it is longer from the start. */
const GROWN_DELAY_MS_MAX = 600_000;
const RETRY_DELAY_MS_MAX = 86_400_000;
export const CONCURRENCY_MAX = 256;
const FAILED_WORKERS_KEPT = 16;
const WORKER_NAME_CHARACTERS_MAX = 100;

/** The options of `QueueSteps.join`. */
export interface JoinOptions {
  /** The worker's name in listings. */
  readonly holder?: string | undefined;
  /** Where a new queue begins; 'start' by default. */
  readonly from?: 'start' | 'end' | undefined;
}

/** The options of `QueueSteps.claim`. */
export interface ClaimOptions {
  /** Which of the worker's concurrent jobs this is, from 0 to 255; 0 by default. */
  readonly slot?: number | undefined;
  /** The number of attempts after which the job is parked; 3 by default. */
  readonly attempts?: number | undefined;
  /** If false, the result is `drained` once every job has ended. */
  readonly follow?: boolean | undefined;
  /** How long to wait while no job is available, in milliseconds; unlimited by default. */
  readonly waitMs?: number | undefined;
  /**
   * If true, a call that had to wait returns `timeout` when a job arrives, and the next call claims it. A remote worker
   * that has frozen during the wait then costs that job no attempt.
   */
  readonly confirm?: boolean | undefined;
  /** If false, no further jobs are reserved for a worker slot whose jobs are quick. That is slower, but needs fewer keys. */
  readonly reserve?: boolean | undefined;
  /** Ends the wait. The call rejects with the signal's reason, unless its claim is already in flight. */
  readonly signal?: AbortSignal | undefined;
  /** As for `queues.work`. */
  readonly onGap?: ((error: RefusedError) => void) | undefined;
  /** Called for a job that the claim parks, because its last attempt lost its worker or its record is gone. */
  readonly onParked?: ((job: ParkedJob) => void) | undefined;
}

/** The options of `QueueSteps.fail`. */
export interface FailOptions {
  /** Why the attempt failed. */
  readonly error?: string | undefined;
  /** The exit code of a command. */
  readonly exitCode?: number | null | undefined;
  /** As for `queues.work`. */
  readonly retryDelayMs?: number | undefined;
  /** The `failures` of the worker's previous `fail`; 0 if it has completed a job since. */
  readonly failures?: number | undefined;
}

/** The result of `QueueSteps.fail`. */
export interface FailResult {
  /** True if this was the job's last attempt. */
  readonly parked: boolean;
  /** The worker's consecutive failures. Only first attempts count, since a later one says more about the job. */
  readonly failures: number;
  /** How long the worker should back off before it claims for this worker slot again, in milliseconds. */
  readonly pauseMs: number;
}

/** A live worker's claim is no longer current, so an earlier step of that worker has ended it. */
export class ClaimEndedError extends RefusedError {}

interface Claim extends JobId {
  readonly token: number;
  readonly revision: number;
}

const checkJoin = knownOptions<JoinOptions>("{ from: 'end' }", { holder: 'value', from: 'value' });
const checkClaim = knownOptions<ClaimOptions>('{ slot: 1 }', {
  slot: 'value',
  attempts: 'value',
  follow: 'switch',
  confirm: 'switch',
  reserve: 'switch',
  waitMs: 'value',
  signal: 'value',
  onGap: 'value',
  onParked: 'value',
});
const checkFail = knownOptions<FailOptions>('{ exitCode: 1 }', {
  error: 'value',
  exitCode: 'value',
  retryDelayMs: 'value',
  failures: 'value',
});

export function checkRange(value: number, label: string, [min, max]: [number, number], action: string): void {
  if (Number.isSafeInteger(value) && value >= min && value <= max) return;
  throw new UsageError(`${action}: ${label} is ${formatValue(value)}, not an integer from ${min} to ${max}`);
}

export const checkAttempts = (attempts: number, action: string): void =>
  checkRange(attempts, 'attempts', [1, 1_000_000], action);
export const checkRetryDelay = (delayMs: number, action: string): void =>
  checkRange(delayMs, 'retryDelayMs', [0, RETRY_DELAY_MS_MAX], action);

/** The single steps of a worker whose lock is a named lease, for a proxy such as the gateway. */
export class QueueSteps {
  /** The semaphore of which each worker holds one slot. */
  readonly lock: string;
  /** The `slots` with which to acquire `lock`. */
  readonly slots: number = WORKERS_MAX;
  readonly #queue: Queue;
  readonly #dispatchers: Map<string, Dispatcher>;
  readonly #memories: QueueMemories;

  constructor(queue: Queue, dispatchers: Map<string, Dispatcher>, memories: QueueMemories) {
    this.lock = queue.locks.workers;
    this.#queue = queue;
    this.#dispatchers = dispatchers;
    this.#memories = memories;
  }

  get #memory(): QueueMemory {
    const { prefix } = this.#queue;
    return this.#dispatchers.get(prefix)?.memory ?? this.#memories.of(prefix);
  }

  /** Makes the holder of `lock` with this fencing token a worker, and creates the queue if necessary. It is idempotent. */
  async join(token: number, options: JoinOptions = {}): Promise<void> {
    const { client, log, prefix, action } = this.#queue;
    checkJoin(options, action);
    const { holder = '', from = 'start' } = options;
    if (from !== 'start' && from !== 'end')
      throw new UsageError(`${action}: from is ${formatValue(from)}, neither "start" nor "end"`);
    const create = (writes: readonly Write[]): Promise<unknown> =>
      this.#write(token, writes).catch((error: unknown) => {
        if (!isRefusal(error, 'revision-differs')) throw explainFullTable(error, action);
      });
    if ((await client.kv.get(`${prefix}position`)) === null) {
      const start = await withHistory(client, log, await positionAt(client, log, from));
      const first = { generation: 0, offset: parseCursor(start.cursor).offset };
      const position: QueuePosition = { ...start, generation: 0, retried: 0, retryAt: 0, first };
      await create([
        { put: `${prefix}position`, value: JSON.stringify(position), ifRevision: 0 },
        { put: `${prefix}retries`, value: JSON.stringify(NO_RETRIES) },
        { add: `${prefix}parked`, by: 0 },
      ]);
    }
    const value = [...String(holder)].slice(0, WORKER_NAME_CHARACTERS_MAX).join('');
    await create([{ put: workerKey(this.#queue, token), value, ifRevision: 0, bound: true }]);
  }

  /**
   * Waits for a job. While the worker slot has a job, the call returns that job again, so it is safe to retry.
   *
   * @throws RefusedError with reason token-not-current if the worker has lost its lock or has not joined
   */
  async claim(token: number, options: ClaimOptions = {}): Promise<ClaimResult> {
    const { client, action } = this.#queue;
    checkNonNegativeInteger(token, 'the token', action);
    checkClaim(options, action);
    const {
      slot = 0,
      attempts = ATTEMPTS_DEFAULT,
      follow = true,
      confirm = false,
      waitMs,
      onGap,
      onParked,
    } = options;
    checkRange(slot, 'slot', [0, CONCURRENCY_MAX - 1], action);
    checkAttempts(attempts, action);
    checkWait(waitMs ?? 0, action);
    checkSignal(options.signal, action);
    checkFunction(onGap, 'onGap', action);
    checkFunction(onParked, 'onParked', action);
    const signal = options.signal ?? new AbortController().signal;
    signal.throwIfAborted();
    const memory = this.#memory.worker(token).slot(slot);
    const reserved = memory.takeReserved(client.clock.now());
    let result = reserved && (await this.#claimReserved(reserved, token, slot, attempts));
    if (result === undefined) {
      memory.reserved = [];
      signal.throwIfAborted();
      const wanted = options.reserve === false ? 0 : memory.wanted;
      const request = { token, slot, attempts, wanted, follow, confirm, waitMs, signal, onGap, onParked };
      result = await this.#dispatcher().claim(request);
    }
    if (result.type === 'job')
      this.#memory.worker(token).slot(slot).onClaimed(result.claim, result.record, client.clock.now());
    return result;
  }

  /** Undefined after a refusal, as when another slot has taken the job or its record is gone. A turn finds out more. */
  async #claimReserved(
    job: ReservedJob,
    token: number,
    slot: number,
    attemptsMax: number,
  ): Promise<ClaimResult | undefined> {
    const worker = this.#memory.worker(token).name;
    const memory = this.#memory.worker(token).slot(slot);
    const value: JobValue = { attempts: 1, attemptsMax, token, slot, worker, failedOn: [] };
    const put = { put: jobKey(this.#queue, job), value: JSON.stringify(value), ifRevision: job.revision };
    try {
      await this.#checkLog(job, memory, LOG_SEEN_MS_MAX.claim);
      const { results } = await this.#write(token, [put]);
      await this.#checkLog(job, memory, LOG_SEEN_MS_MAX.start);
      return {
        type: 'job',
        claim: formatClaim(job, token, results[0] as number),
        record: job.record,
        attempt: 1,
      };
    } catch (error) {
      if (error instanceof RefusedError) return undefined;
      throw error;
    }
  }

  /** Unless the slot has seen its log within `ageMsMax`, this throws a RefusedError if the job's record is gone. */
  async #checkLog({ offset, record }: ReservedJob, memory: SlotMemory, ageMsMax: number): Promise<void> {
    const { client, log } = this.#queue;
    if (client.clock.now() - memory.logSeenAtMs < ageMsMax) return;
    await client.read(log, { from: cursorAt(offset, parseCursor(record.cursor).identity), limit: 0 });
    memory.logSeenAtMs = client.clock.now();
  }

  #dispatcher(): Dispatcher {
    const { prefix } = this.#queue;
    const dispatchers = this.#dispatchers;
    const dispatcher =
      dispatchers.get(prefix) ?? new Dispatcher(this.#queue, this.#memory, () => dispatchers.delete(prefix));
    dispatchers.set(prefix, dispatcher);
    return dispatcher;
  }

  /** The fencing token of the worker that made a claim. */
  tokenOf(claim: string): number {
    return this.#parse(claim).token;
  }

  /**
   * Ends a job in one transaction with up to 126 `writes`. Errors count the job as operation 1.
   *
   * @throws RefusedError with reason token-not-current if the worker has lost its lock, or revision-differs if it has
   * already ended the attempt; so do `fail` and `giveBack`
   */
  async complete(claim: string, writes: readonly Write[] = [], options: OnceOptions = {}): Promise<void> {
    const parsed = this.#parse(claim);
    CHECK_OPTIONS.once(options, this.#queue.action);
    if (!Array.isArray(writes)) throw new UsageError(`${this.#queue.action}: writes is not an array`);
    const { clock } = this.#queue.client;
    const finishedAtMs = clock.now();
    await this.#end(parsed, null, writes, options);
    const { health, slots } = this.#memory.worker(parsed.token);
    const nowMs = clock.now();
    health.onSuccess(parsed.revision);
    for (const slot of slots.values()) slot.onCompleted(claim, finishedAtMs, nowMs);
  }

  /** Ends an attempt as failed. The job is retried after a delay, or parked. */
  async fail(claim: string, options: FailOptions = {}): Promise<FailResult> {
    const queue = this.#queue;
    const { action } = queue;
    checkFail(options, action);
    const { exitCode = null, retryDelayMs = RETRY_DELAY_MS_DEFAULT, failures = 0 } = options;
    checkRetryDelay(retryDelayMs, action);
    checkNonNegativeInteger(failures, 'failures', action);
    if (exitCode !== null) checkRange(exitCode, 'exitCode', [-(2 ** 31), 2 ** 32], action);
    const parsed = this.#parse(claim);
    const job = await this.#read(parsed);
    const { attempts, worker } = job;
    const next = forNextAttempt({ ...job, losses: undefined, wasSuspect: undefined });
    const parked = next === null;
    const { health } = this.#memory.worker(parsed.token);
    if (parked) {
      const { generation, offset } = parsed;
      const error = String(options.error ?? '').slice(-ERROR_CHARACTERS_MAX);
      const parking = {
        generation,
        offset,
        count: 1,
        cause: 'failed',
        attempts,
        exitCode,
        error,
        worker,
      } as const;
      await ensureParkedLog(queue);
      await this.#end(parsed, null, parkWrites(queue, [parking]));
    } else health.onDelayed(parsed, await this.#delay(parsed, next, retryDelayMs, attempts));
    if (attempts > 1) return { parked, failures, pauseMs: 0 };
    health.onFirstAttemptFailed(failures);
    // The attempt has ended, so the call must not fail now.
    const view =
      health.isFailing && this.#memory.workerCount !== 1 ? await readView(queue).catch(() => null) : null;
    const pauseMs = view === null ? 0 : health.backOffMs(view, retryDelayMs, parked);
    return { parked, failures: failures + 1, pauseMs };
  }

  /** Returns a job to the queue, as at a graceful stop. The attempt does not count. */
  async giveBack(claim: string): Promise<void> {
    checkNoOptions(arguments[1], this.#queue.action);
    const parsed = this.#parse(claim);
    const job = await this.#read(parsed);
    await this.#end(parsed, givenBack(job));
  }

  /** Like `giveBack`, for a job that never started. It also works after the loss of the lock, until a turn counts that. */
  async unclaim(claim: string): Promise<void> {
    checkNoOptions(arguments[1], this.#queue.action);
    const parsed = this.#parse(claim);
    const value = JSON.stringify(givenBack(await this.#read(parsed)));
    await this.#queue.client
      .write([{ put: jobKey(this.#queue, parsed), value, ifRevision: parsed.revision }])
      .catch(ignoreConflict);
  }

  /**
   * Gives back all jobs of a worker, including any whose claim it never received, and ends its pending claims. Call it
   * before releasing `lock`.
   */
  async leave(token: number): Promise<void> {
    checkNoOptions(arguments[1], this.#queue.action);
    const queue = this.#queue;
    this.#memory.forget(token);
    for (let view = await readView(queue); view.workers.has(token); view = await readView(queue)) {
      const own = view.jobs.filter(({ isRunning, value }) => isRunning && value.token === token);
      const writes: Write[] = own.slice(0, JOBS_PER_TURN_MAX).map((job) => ({
        put: jobKey(queue, job),
        value: JSON.stringify(givenBack(job.value)),
        ifRevision: job.revision,
      }));
      // A claim of a reserved job may still be in flight at another gateway.
      const next = [...reservationsOf(view).values()].filter(([{ value }]) => value.reservedFor === token);
      writes.push(...next.slice(0, JOBS_PER_TURN_MAX).map(([job]) => cancelReservation(queue, job)));
      const isLast = writes.length === own.length + next.length;
      try {
        await this.#write(token, isLast ? [...writes, { delete: workerKey(queue, token) }] : writes);
        if (isLast) return;
      } catch (error) {
        ignoreConflict(error);
      }
    }
  }

  /** The delay is a key with a TTL, because the nodes' clocks need not agree, and its expiry wakes the watches. */
  async #delay(claim: Claim, job: JobValue, firstDelayMs: number, attempt: number): Promise<number> {
    const failedOn = [...job.failedOn.filter((token) => token !== claim.token), claim.token];
    const value = {
      ...job,
      failedOn: failedOn.slice(-FAILED_WORKERS_KEPT),
      ...(!this.#memory.worker(claim.token).health.isFailing && { failedOnHealthy: true as const }),
      ...(attempt === 1 && { firstDelayMs }),
    };
    if (firstDelayMs === 0) return this.#end(claim, value);
    const ttlMs = Math.max(firstDelayMs, Math.min(GROWN_DELAY_MS_MAX, firstDelayMs * 2 ** (attempt - 1)));
    try {
      return await this.#end(claim, value, [{ put: delayKey(this.#queue, claim), value: '', ttlMs }]);
    } catch (error) {
      if (!isRefusal(error, 'too-many-keys')) throw error;
      return this.#end(claim, { ...value, delayMs: ttlMs });
    }
  }

  #parse(claim: string): Claim {
    if (typeof claim !== 'string' || !/^\d{1,16}(?:\.\d{1,16}){3}$/.test(claim))
      throw new UsageError(`${this.#queue.action}: ${formatValue(claim)} is not a claim`);
    const [generation = 0, offset = 0, token = 0, revision = 0] = claim.split('.').map(Number);
    return { generation, offset, token, revision };
  }

  /** Throws unless the claim is current. */
  async #read(claim: Claim): Promise<JobValue> {
    const queue = this.#queue;
    const entry = await queue.client.kv.get(jobKey(queue, claim));
    const job = entry?.revision === claim.revision ? parseJob(entry) : null;
    if (job?.token === claim.token) return job;
    if ((await queue.client.kv.get(workerKey(queue, claim.token))) === null)
      throw workerGoneError(queue, claim.token);
    throw new ClaimEndedError(
      `${queue.action}: this attempt at job ${claim.offset} has already ended`,
      CODES.comparisonFailed,
      'revision-differs',
    );
  }

  /** Replaces the key of a claimed job, or with null deletes it. Returns the revision of a replaced key. */
  async #end(
    claim: Claim,
    job: JobValue | null,
    writes: readonly Write[] = [],
    once?: OnceOptions,
  ): Promise<number> {
    const key = jobKey(this.#queue, claim);
    const change = job === null ? { delete: key } : { put: key, value: JSON.stringify(job) };
    try {
      const all = [{ ...change, ifRevision: claim.revision }, ...writes];
      return (await this.#write(claim.token, all, once)).results[0] as number;
    } catch (error) {
      // The condition that failed may also be one of `writes`.
      if (isRefusal(error, 'revision-differs')) await this.#read(claim);
      throw error;
    }
  }

  #write(
    token: number,
    writes: readonly Write[],
    once?: OnceOptions,
  ): Promise<{ readonly results: readonly number[] }> {
    return this.#queue.client.write(writes, { ...once, token: { lock: this.lock, token } });
  }
}
