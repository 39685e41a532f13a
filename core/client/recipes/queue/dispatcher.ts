/**
 * Claims jobs for all free slots of one client, in one turn.
 *
 * Clients take turns through the FIFO queue of the lock `claims`, so their claims do not conflict. In an idle queue
 * the holder keeps its turn and waits for a job, so one new record wakes one client.
 *
 * Invariants:
 * - A claim is conditional on the revision of the queue's position. Safety therefore does not depend on the lock.
 * - A slot has at most one job. While it has one, a request for that slot receives it again.
 * - A request is answered only from a view that was read after it arrived.
 */

import { CODES } from '../../../base/codes.ts';
import { RefusedError } from '../../../base/errors.ts';
import type { Timer } from '../../../base/ports.ts';
import { runCallback, whenAborted } from '../../callbacks.ts';
import type { LogRecord } from '../../data/log-record.ts';
import type { LockHandle } from '../../lock/lock-handle.ts';
import { isRefusal } from '../../request/outcome.ts';
import { explainFullTable, releaseQuietly } from '../steps.ts';
import { noSuchQueue, readBacklog } from './backlog.ts';
import { QueueChanges } from './changes.ts';
import {
  givenBack,
  type JobId,
  jobKey,
  type OpenJob,
  type Queue,
  type QueueView,
  readView,
} from './layout.ts';
import { ensureParkedLog, type ParkedJob, parkWrites, withoutGeneration } from './parked-log.ts';
import { pause } from './pause.ts';
import { type Claimant, ClaimPlan, dueJobs, JOBS_PER_TURN_MAX, readJobRecord } from './plan.ts';

/** How long the turn is kept after a request has timed out. An idle worker's next long poll then writes nothing. */
const LINGER_MS = 1_000;
/** The pause between the reads of a client that waits for its turn. It grows with the workers, which bounds their sum. */
const REVIEW_PAUSE_MS = 100;
const REVIEW_PAUSE_MS_PER_WORKER = 20;

/** The result of `claim`: a job, the end of `waitMs`, or with `follow: false` the end of all jobs. */
export type ClaimResult =
  | { readonly type: 'job'; readonly claim: string; readonly record: LogRecord; readonly attempt: number }
  | { readonly type: 'timeout' }
  | { readonly type: 'drained' };

export interface ClaimRequest extends Claimant {
  readonly follow: boolean;
  readonly waitMs: number | undefined;
  readonly onParked: ((job: ParkedJob) => void) | undefined;
}

interface Pending extends ClaimRequest {
  isExpired: boolean;
  /** True while its claim is in flight. An abort must wait for that, or nobody would know of the job. */
  isClaiming: boolean;
  answer(result: ClaimResult): void;
  fail(error: unknown): void;
}

const formatClaim = ({ generation, offset }: JobId, token: number, revision: number): string =>
  [generation, offset, token, revision].join('.');

export const workerGoneError = ({ action }: Queue, token: number): RefusedError =>
  new RefusedError(
    `${action}: worker ${token} has lost its lock, or has not joined the queue`,
    CODES.notHolder,
    'token-not-current',
  );

export class Dispatcher {
  readonly #queue: Queue;
  readonly #requests = new Set<Pending>();
  readonly #changes: QueueChanges;
  readonly #onClosed: () => void;
  #isServing = false;
  #lingerTimer: Timer | null = null;
  /** Aborted when the current turn is granted, refused or no longer needed. */
  #waitForTurn = new AbortController();
  #claimsMax = JOBS_PER_TURN_MAX;

  /** `onClosed` is called when no request is left. */
  constructor(queue: Queue, onClosed: () => void) {
    this.#queue = queue;
    this.#changes = new QueueChanges(queue);
    this.#onClosed = onClosed;
  }

  claim(request: ClaimRequest): Promise<ClaimResult> {
    const { clock } = this.#queue.client;
    const { signal, waitMs = Number.POSITIVE_INFINITY } = request;
    return new Promise((resolve, reject) => {
      const end = (lingers: boolean): void => {
        if (!this.#requests.delete(pending)) return;
        timer?.cancel();
        stopListening();
        if (lingers) this.#linger();
        else this.#stopIfUnused();
      };
      const pending: Pending = {
        ...request,
        isExpired: false,
        isClaiming: false,
        answer(result) {
          end(result.type === 'timeout');
          resolve(result);
        },
        fail(error) {
          end(false);
          reject(error);
        },
      };
      const expire = (): void => {
        pending.isExpired = true;
        this.#changes.wake();
      };
      const timer = Number.isFinite(waitMs) ? clock.after(waitMs, expire) : null;
      const stopListening = whenAborted(signal, () => pending.isClaiming || pending.fail(signal.reason));
      this.#requests.add(pending);
      this.#changes.wake();
      if (!this.#isServing) void this.#serve();
    });
  }

  get #isUsed(): boolean {
    return this.#requests.size > 0 || this.#lingerTimer !== null;
  }

  #linger(): void {
    this.#lingerTimer?.cancel();
    this.#lingerTimer = this.#queue.client.clock.after(LINGER_MS, () => this.#stopLingering());
  }

  #stopLingering(): void {
    this.#lingerTimer?.cancel();
    this.#lingerTimer = null;
    this.#stopIfUnused();
  }

  #stopIfUnused(): void {
    if (this.#isUsed) return;
    this.#waitForTurn.abort();
    this.#changes.wake();
  }

  async #serve(): Promise<void> {
    this.#isServing = true;
    while (this.#isUsed) {
      try {
        await this.#takeTurn();
      } catch (error) {
        for (const request of this.#requests) request.fail(explainFullTable(error, this.#queue.action));
        this.#stopLingering();
      }
      for (const request of this.#requests) if (request.signal.aborted) request.fail(request.signal.reason);
    }
    this.#changes.close();
    this.#onClosed();
  }

  async #takeTurn(): Promise<void> {
    const { client, locks } = this.#queue;
    const waiting = new AbortController();
    this.#waitForTurn = waiting;
    const acquiring = client.lock(locks.claims, { signal: waiting.signal });
    const onSettled = (): void => {
      waiting.abort();
      this.#changes.wake();
    };
    acquiring.then(onSettled, onSettled);
    let lock: LockHandle;
    try {
      await this.#reviewUntil(waiting.signal);
      lock = await acquiring;
    } catch (error) {
      waiting.abort();
      acquiring.then(releaseQuietly, () => {});
      if (error === waiting.signal.reason) return;
      throw error;
    }
    const stopListening = whenAborted(lock.signal, this.#changes.wake);
    try {
      // On a slow cluster the lock may be lost before the first claim, which is still safe.
      while ((await this.#useTurn(lock)) === 'idle' && lock.held && this.#isUsed);
    } finally {
      stopListening();
      void releaseQuietly(lock);
    }
  }

  /** The holder may keep its turn for as long as the queue is idle, so this answers the requests that need no turn. */
  async #reviewUntil(signal: AbortSignal): Promise<void> {
    for (let workers = 0; ; ) {
      await pause(this.#queue.client.clock, REVIEW_PAUSE_MS + workers * REVIEW_PAUSE_MS_PER_WORKER, signal);
      if (signal.aborted) return;
      const { view, requests } = await this.#read();
      workers = view.workers.size;
      if (requests.some(({ isExpired, follow }) => isExpired || !follow) && !(await this.#hasUnclaimed(view)))
        this.#answerIdle(view, requests);
      if (!signal.aborted) await this.#changes.wait(view, null);
    }
  }

  /** Returns 'idle' after it has waited for a change, and the turn continues. */
  async #useTurn(lock: LockHandle): Promise<'idle' | 'over'> {
    const { view, requests } = await this.#read();
    const isFirstOfSlot = (request: Pending): boolean =>
      requests.find(({ token, slot }) => token === request.token && slot === request.slot) === request;
    let cursor = view.position?.cursor ?? null;
    if (requests.length > 0) {
      const plan = new ClaimPlan(this.#queue, view, requests.filter(isFirstOfSlot), this.#claimsMax);
      await plan.make();
      if (!plan.isEmpty) return this.#commit(view, plan, lock);
      this.#answerIdle(view, requests);
      if (!plan.wantsRecords) cursor = null;
    } else if (!this.#isUsed || dueJobs(view).length > 0 || (await this.#hasUnclaimed(view))) {
      this.#stopLingering();
      return 'over';
    }
    // Only other workers may claim the due jobs, so they need the turn.
    if (dueJobs(view).length > 0) void releaseQuietly(lock);
    if (this.#isUsed) await this.#changes.wait(view, cursor);
    return 'idle';
  }

  /** Reads the queue, and returns the requests that need a new job. */
  async #read(): Promise<{ readonly view: QueueView; readonly requests: readonly Pending[] }> {
    this.#changes.reset();
    const arrived = [...this.#requests];
    const view = await readView(this.#queue);
    for (const request of arrived) {
      const { token, slot } = request;
      const job = view.jobs.find(
        ({ isRunning, value }) => isRunning && value.token === token && value.slot === slot,
      );
      if (!view.workers.has(token)) request.fail(workerGoneError(this.#queue, token));
      else if (view.position === null) request.fail(noSuchQueue(this.#queue));
      else if (job !== undefined && !(await this.#redeliver(request, view, job))) return this.#read();
    }
    return { view, requests: arrived.filter((request) => this.#requests.has(request)) };
  }

  /** If the record is gone, this returns false and frees the slot. The next claim then parks the job. */
  async #redeliver(request: Pending, { position }: QueueView, job: OpenJob): Promise<boolean> {
    const queue = this.#queue;
    const record = await readJobRecord(queue, position!, job).catch((error: unknown) =>
      isRefusal(error, 'no-such-log') ? null : Promise.reject(error),
    );
    if (record !== null) {
      const claim = formatClaim(job, request.token, job.revision);
      request.answer({ type: 'job', claim, record, attempt: job.value.attempts });
      return true;
    }
    const value = JSON.stringify(givenBack(job.value));
    await queue.client
      .write([{ put: jobKey(queue, job), value, ifRevision: job.revision }])
      .catch(ignoreConflict);
    return false;
  }

  async #hasUnclaimed(view: QueueView): Promise<boolean> {
    if (view.pendingRetries > 0) return true;
    const { low, high, state } = await readBacklog(this.#queue, view);
    return low < high || state !== 'ok';
  }

  /** Call this if the queue has no unclaimed record or retry for these requests. */
  #answerIdle(view: QueueView, requests: readonly Pending[]): void {
    const due = dueJobs(view);
    for (const request of requests) {
      if (!request.follow && view.jobs.length === 0) request.answer({ type: 'drained' });
      else if (request.isExpired && !due.some(({ admits }) => admits(request.token)))
        request.answer({ type: 'timeout' });
    }
  }

  async #commit(view: QueueView, plan: ClaimPlan<Pending>, lock: LockHandle): Promise<'over'> {
    const queue = this.#queue;
    const { claims, parked } = plan;
    if (parked.length > 0) await ensureParkedLog(queue);
    if (claims.some(({ claimant }) => !this.#requests.has(claimant))) return 'over';
    const value = JSON.stringify(plan.position);
    const position = { put: `${queue.prefix}position`, value, ifRevision: view.revisionOf('position') };
    const [reporter] = this.#requests;
    for (const { claimant } of claims) claimant.isClaiming = true;
    try {
      const writing = queue.client.write([...plan.writes, ...parkWrites(queue, parked), position]);
      // The release follows the claim into the Raft log, so both need only one sync.
      void releaseQuietly(lock);
      const { results } = await writing;
      this.#claimsMax = JOBS_PER_TURN_MAX;
      for (const job of parked) void runCallback(() => reporter?.onParked?.(withoutGeneration(job)));
      for (const { claimant, record, attempt, write, ...id } of claims) {
        const claim = formatClaim(id, claimant.token, results[write] as number);
        claimant.answer({ type: 'job', claim, record, attempt });
      }
    } catch (error) {
      // A table that is nearly full may still have room for one job.
      if (claims.length > 1 && isRefusal(error, 'too-many-keys', 'values-full')) this.#claimsMax = 1;
      else ignoreConflict(error);
    } finally {
      for (const { claimant } of claims) claimant.isClaiming = false;
    }
    return 'over';
  }
}

/** Another write came first, such as a claim whose turn had expired. The caller reads the queue again. */
export function ignoreConflict(error: unknown): void {
  if (!isRefusal(error, 'revision-differs', 'no-such-key')) throw error;
}
