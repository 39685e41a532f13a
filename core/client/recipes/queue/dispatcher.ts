/**
 * Claims jobs for all free slots of one client, in one turn.
 *
 * Clients take turns through the FIFO queue of the lock `claims`, so their claims do not conflict. In an idle queue
 * the holder keeps its turn and waits for a job, so one new record wakes one client.
 *
 * Invariants:
 * - A turn's write is conditional on the revision of the queue's position. Safety therefore does not depend on the lock.
 * - A slot has at most one job. While it has one, a request for that slot receives it again.
 * - A request is answered only from a view that was read after it arrived.
 */

import { CODES } from '../../../base/codes.ts';
import { RefusedError } from '../../../base/errors.ts';
import type { Timer } from '../../../base/ports.ts';
import { runCallback, whenAborted } from '../../callbacks.ts';
import type { LogRecord } from '../../data/log-record.ts';
import type { LockHandle } from '../../options/lock-handle.ts';
import type { Write } from '../../options/types.ts';
import { isRefusal } from '../../request/outcome.ts';
import { explainFullTable, releaseQuietly } from '../steps.ts';
import { Admission } from './admission.ts';
import { hasBacklog, noSuchQueue, readBacklog } from './backlog.ts';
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
import type { QueueMemory } from './memory.ts';
import { ensureParkedLog, type ParkedJob, parkWrites, withoutGeneration } from './parked-log.ts';
import { pause } from './pause.ts';
import { type Claimant, ClaimPlan, readJobRecords } from './plan.ts';

/** How long the turn is kept after a request has timed out. An idle worker's next long poll then writes nothing. */
const LINGER_MS = 1_000;
/** The pause between the reads of a client that waits for its turn. It grows with the workers, which bounds their sum. */
const REVIEW_PAUSE_MS = 100;
const REVIEW_PAUSE_MS_PER_WORKER = 20;
/** The pause also doubles while the queue has a backlog, up to this many times. */
const REVIEW_DOUBLINGS_MAX = 3;
/** Listing up to this many jobs costs no more than finding out whether the listing is needed. */
const FEW_JOBS = 32;

/** The result of `claim`: a job, the end of `waitMs`, or with `follow: false` the end of all jobs. */
export type ClaimResult =
  | { readonly type: 'job'; readonly claim: string; readonly record: LogRecord; readonly attempt: number }
  | { readonly type: 'timeout' }
  | { readonly type: 'drained' };

export interface ClaimRequest extends Claimant {
  readonly follow: boolean;
  readonly confirm: boolean;
  readonly waitMs: number | undefined;
  readonly onParked: ((job: ParkedJob) => void) | undefined;
}

interface Pending extends ClaimRequest {
  isExpired: boolean;
  /** True once a request with `confirm` has found no job. Its worker may have frozen since. */
  needsConfirmation: boolean;
  /** True while its claim is in flight. An abort must wait for that, or nobody would know of the job. */
  isClaiming: boolean;
  answer(result: ClaimResult): void;
  fail(error: unknown): void;
}

export const formatClaim = ({ generation, offset }: JobId, token: number, revision: number): string =>
  [generation, offset, token, revision].join('.');

export const workerGoneError = ({ action }: Queue, token: number): RefusedError =>
  new RefusedError(
    `${action}: worker ${token} has lost its lock, or has not joined the queue`,
    CODES.notHolder,
    'token-not-current',
  );

export class Dispatcher {
  readonly memory: QueueMemory;
  readonly #queue: Queue;
  readonly #requests = new Set<Pending>();
  readonly #changes: QueueChanges;
  readonly #onClosed: () => void;
  #isServing = false;
  #lingerTimer: Timer | null = null;
  /** Aborted when the current turn is granted, refused or no longer needed. */
  #waitForTurn = new AbortController();
  /** Aborted by a new request, while the client has passed on its turn. */
  #standBack: AbortController | null = null;
  #isTableNearlyFull = false;

  /** `onClosed` is called when no request is left. */
  constructor(queue: Queue, memory: QueueMemory, onClosed: () => void) {
    this.memory = memory;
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
        needsConfirmation: false,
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
      this.#standBack?.abort();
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
    this.#standBack?.abort();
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
    // A slot with quick jobs expects its turn soon, and an early read would only delay the turns before it.
    const isBusy = [...this.#requests].every(({ wanted, waitMs }) => (wanted ?? 0) > 0 && waitMs !== 0);
    let mayBeLarge = isBusy || (this.memory.jobCount ?? Number.POSITIVE_INFINITY) > FEW_JOBS;
    for (let workers = isBusy ? (this.memory.workerCount ?? 0) : 0, doublings = 0; ;) {
      const pauseMs = REVIEW_PAUSE_MS * 2 ** doublings + workers * REVIEW_PAUSE_MS_PER_WORKER;
      await pause(this.#queue.client.clock, pauseMs, signal);
      // Nobody keeps the turn while records wait, and the waiters' listings would slow a slow leader down further.
      const isTurnComing = !signal.aborted && mayBeLarge && (await hasBacklog(this.#queue));
      if (signal.aborted) return;
      doublings = isTurnComing ? Math.min(REVIEW_DOUBLINGS_MAX, doublings + 1) : 0;
      workers = this.memory.workerCount ?? 0;
      if (isTurnComing) continue;
      const { view, admission, requests } = await this.#read();
      workers = view.workers.size;
      mayBeLarge = view.jobs.length > FEW_JOBS;
      const mayEnd = requests.some(({ isExpired, follow, confirm }) => isExpired || !follow || confirm);
      if (mayEnd && !(await this.#hasUnclaimed(view))) this.#answerIdle(admission, requests, true);
      if (!signal.aborted) await this.#changes.wait(view, null);
    }
  }

  /** Returns 'idle' if it has written nothing, and the turn continues. */
  async #useTurn(lock: LockHandle): Promise<'idle' | 'over'> {
    const { view, admission, requests } = await this.#read();
    const isFirstOfSlot = (request: Pending): boolean =>
      requests.find(({ token, slot }) => token === request.token && slot === request.slot) === request;
    let cursor = view.position?.cursor ?? null;
    if (requests.length > 0) {
      const claimants = requests
        .filter(isFirstOfSlot)
        .sort((a, b) => Number(a.needsConfirmation) - Number(b.needsConfirmation));
      const plan = new ClaimPlan(this.#queue, admission, claimants, this.#isTableNearlyFull);
      await plan.make();
      const unconfirmed = plan.claims.filter(({ claimant }) => claimant.needsConfirmation);
      for (const { claimant } of unconfirmed) claimant.answer({ type: 'timeout' });
      if (unconfirmed.length > 0) return 'idle';
      if (!plan.isEmpty) return this.#commit(admission, plan, lock);
      this.#answerIdle(admission, requests, plan.wantsRecords);
      if (!plan.wantsRecords) cursor = null;
    } else if (!this.#isUsed || admission.hasOpenWork || (await this.#hasUnclaimed(view))) {
      this.#stopLingering();
      return 'over';
    }
    // Only other workers may claim the due jobs or the next record, so they need the turn.
    if (admission.hasOpenWork || cursor === null) void releaseQuietly(lock);
    if (cursor === null && this.#isUsed) {
      // Each of their claims is a change, after which this client would take another useless turn.
      this.#standBack = new AbortController();
      await pause(this.#queue.client.clock, REVIEW_PAUSE_MS, this.#standBack.signal);
    }
    if (this.#isUsed) await this.#changes.wait(view, cursor, admission.changesAtMs);
    return 'idle';
  }

  /** Reads the queue, and returns the requests that need a new job. */
  async #read(): Promise<{ view: QueueView; admission: Admission; requests: readonly Pending[] }> {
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
    const hasSingleAttempt = arrived.some(({ attempts }) => attempts === 1);
    const admission = new Admission(view, this.memory, this.#queue.client.clock.now(), hasSingleAttempt);
    return { view, admission, requests: arrived.filter((request) => this.#requests.has(request)) };
  }

  /** If the record is gone, this returns false and frees the slot. The next claim then parks the job. */
  async #redeliver(request: Pending, { position }: QueueView, job: OpenJob): Promise<boolean> {
    const queue = this.#queue;
    const [record] = await readJobRecords(queue, position!, job).catch((error: unknown) =>
      isRefusal(error, 'no-such-log') ? [] : Promise.reject(error),
    );
    if (record !== undefined) {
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

  /** Call this if the queue has no unclaimed record or retry for these requests. With `isAtEnd`, it has none at all. */
  #answerIdle(admission: Admission, requests: readonly Pending[], isAtEnd: boolean): void {
    const isDrained = isAtEnd && admission.view.jobs.length === 0;
    for (const request of requests) {
      if (!request.follow && isDrained) request.answer({ type: 'drained' });
      else if ((request.isExpired || request.confirm) && !admission.hasOpenWorkFor(request.token)) {
        if (request.isExpired) request.answer({ type: 'timeout' });
        else request.needsConfirmation = true;
      }
    }
  }

  async #commit(admission: Admission, plan: ClaimPlan<Pending>, lock: LockHandle): Promise<'over'> {
    const queue = this.#queue;
    const { view } = admission;
    const { claims, parked } = plan;
    const plannedAtMs = queue.client.clock.now();
    if (parked.length > 0) await ensureParkedLog(queue);
    if (claims.some(({ claimant }) => !this.#requests.has(claimant))) return 'over';
    const value = JSON.stringify({ ...plan.position, streak: admission.streak });
    const position = { put: `${queue.prefix}position`, value, ifRevision: view.revisionOf('position') };
    const [reporter] = this.#requests;
    // After a pause of this process, the worker may have lost its lock since the view, and could not start the jobs.
    const first = claims[0]?.claimant;
    const fence = first && { token: { lock: queue.locks.workers, token: first.token } };
    for (const { claimant } of claims) claimant.isClaiming = true;
    try {
      const writing = queue.client.write([...plan.writes, ...parkWrites(queue, parked), position], fence);
      // The release follows the claim into the Raft log, so both need only one sync.
      void releaseQuietly(lock);
      const { results } = await writing;
      const revisionOf = (write: Write): number => results[plan.writes.indexOf(write)] as number;
      this.#isTableNearlyFull = false;
      admission.onCommitted();
      for (const job of parked) void runCallback(() => reporter?.onParked?.(withoutGeneration(job)));
      for (const { claimant, record, attempt, write, reserved, ...id } of claims) {
        const worker = this.memory.worker(claimant.token);
        worker.name = view.workers.get(claimant.token) ?? '';
        const slot = worker.slot(claimant.slot);
        slot.logSeenAtMs = plannedAtMs;
        slot.reserved = reserved.map((job) => ({
          ...job,
          revision: revisionOf(job.write),
        }));
        const claim = formatClaim(id, claimant.token, revisionOf(write));
        claimant.answer({ type: 'job', claim, record, attempt });
      }
    } catch (error) {
      // A table that is nearly full may still have room for one job.
      const hasSeveral = claims.length > 1 || claims.some(({ reserved }) => reserved.length > 0);
      if (hasSeveral && isRefusal(error, 'too-many-keys', 'values-full')) this.#isTableNearlyFull = true;
      else if (first && isRefusal(error, 'token-not-current'))
        first.fail(workerGoneError(queue, first.token));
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
