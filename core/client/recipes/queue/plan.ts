/**
 * Decides which jobs the waiting workers of one client claim, and which jobs must be parked instead. It only reads.
 *
 * Unfinished jobs come first, then retries of parked jobs, then new records. So the number of keys depends on the
 * workers, and not on the backlog.
 */

import { CODES } from '../../../base/codes.ts';
import { RefusedError } from '../../../base/errors.ts';
import { awaitGapCallback } from '../../callbacks.ts';
import { cursorAt, type LogRecord } from '../../data/log-record.ts';
import type { Write } from '../../options/types.ts';
import { isRefusal } from '../../request/outcome.ts';
import { THOROUGH_BYTES } from '../consumer-history.ts';
import { locatePosition, parseCursor, positionAfter } from '../consumer-position.ts';
import { gapError } from '../consumer-run.ts';
import { GAP_REMEDY } from './backlog.ts';
import {
  delayKey,
  type JobId,
  type JobValue,
  jobKey,
  type OpenJob,
  type Queue,
  type QueuePosition,
  type QueueView,
} from './layout.ts';
import { nextRetryAt, type Parking, parkedRange, parseEvent } from './parked-log.ts';

/** Beyond this many delayed jobs, the oldest are due at once. This limit and the next bound the queue's keys. */
export const DELAYED_JOBS_MAX = 200;
/** A worker gets no new job while this many that it has failed are waiting for other workers. */
export const HELD_BACK_JOBS_MAX = 50;
/** How many jobs one transaction claims or parks. Each takes up to four of its steps. */
export const JOBS_PER_TURN_MAX = 24;
const RETRY_PAGE_RECORDS = 64;

/** One free slot of a worker. */
export interface Claimant {
  readonly token: number;
  readonly slot: number;
  readonly attempts: number;
  readonly signal: AbortSignal;
  readonly onGap: ((error: RefusedError) => void) | undefined;
}

export interface PlannedClaim<C> extends JobId {
  readonly claimant: C;
  readonly record: LogRecord;
  readonly attempt: number;
  /** The index of the write that puts the job's key. */
  readonly write: number;
}

/** The open jobs that may be claimed now, each with a test for the workers that may. */
export function dueJobs({ jobs, workers }: QueueView): { job: OpenJob; admits(token: number): boolean }[] {
  const waiting = jobs.filter(({ isRunning }) => !isRunning);
  const tokens = [...workers.keys()];
  const notDue = new Set(waiting.filter(({ isDelayed }) => isDelayed).slice(-DELAYED_JOBS_MAX));
  return waiting.flatMap((job) => {
    if (notDue.has(job)) return [];
    const { failedOn } = job.value;
    // A worker that fails everything must not use up a job's attempts while another worker has not tried it.
    const isForAnyone = tokens.every((token) => failedOn.includes(token));
    return [{ job, admits: (token: number) => isForAnyone || !failedOn.includes(token) }];
  });
}

/** Null if the record is gone. */
export async function readJobRecord(
  { client, log }: Queue,
  position: QueuePosition,
  { generation, offset }: JobId,
): Promise<LogRecord | null> {
  if (generation !== position.generation) return null;
  try {
    const from = cursorAt(offset, parseCursor(position.cursor).identity);
    return (await client.read(log, { from, limit: 1 })).records[0] ?? null;
  } catch (error) {
    if (isRefusal(error, 'trimmed-away')) return null;
    throw error;
  }
}

export class ClaimPlan<C extends Claimant> {
  /** The queue's position afterwards. */
  position: QueuePosition;
  readonly writes: Write[] = [];
  readonly claims: PlannedClaim<C>[] = [];
  readonly parked: Parking[] = [];
  readonly #queue: Queue;
  readonly #view: QueueView;
  /** The claimants that have no job yet. */
  #free: C[];
  /** How many more jobs the plan may claim. */
  #room: number;

  constructor(queue: Queue, view: QueueView, claimants: readonly C[], claimsMax: number) {
    this.#queue = queue;
    this.#view = view;
    this.#free = [...claimants];
    this.#room = Math.min(claimants.length, claimsMax);
    this.position = view.position as QueuePosition;
  }

  get isEmpty(): boolean {
    return this.writes.length === 0 && this.position === this.#view.position;
  }

  /** Whether a claimant is left that could take a new record. */
  get wantsRecords(): boolean {
    return this.#free.length > 0;
  }

  async make(): Promise<void> {
    const { client, log } = this.#queue;
    const view = this.#view;
    const due = dueJobs(view);
    try {
      const limit = Math.max(0, this.#room - view.pendingRetries);
      const { records, count } = await client.read(log, { from: this.position.cursor, limit });
      // With few jobs, each worker gets its share, so that one node does not run them all while the others are idle.
      const available = due.length + view.pendingRetries + count - parseCursor(this.position.cursor).offset;
      const share = new Set(this.#free.map(({ token }) => token)).size / view.workers.size;
      this.#room = Math.min(this.#room, Math.ceil(available * share));
      for (const { job, admits } of due) if (!this.#isFull) await this.#addOpen(job, admits);
      const heldBack = (token: number): number => due.filter(({ admits }) => !admits(token)).length;
      this.#free = this.#free.filter(({ token }) => heldBack(token) < HELD_BACK_JOBS_MAX);
      await this.#addRetries();
      for (const record of records) {
        if (this.#isFull) break;
        this.#claim(0, { generation: this.position.generation, offset: record.offset }, record, null);
        this.position = { ...this.position, ...positionAfter(record, this.position) };
      }
    } catch (error) {
      if (!isRefusal(error, 'trimmed-away', 'no-such-log')) throw error;
      if (this.isEmpty) await this.#relocate();
    }
    if (this.isEmpty && this.wantsRecords && view.pendingRetries > 0) await this.#skipMissingRetries();
  }

  get #isFull(): boolean {
    const claims = this.claims.length;
    return !this.wantsRecords || claims >= this.#room || claims + this.parked.length >= JOBS_PER_TURN_MAX;
  }

  async #addOpen(job: OpenJob, admits: (token: number) => boolean): Promise<void> {
    const { token, attempts, attemptsMax } = job.value;
    const isExhausted = token !== null && attempts >= attemptsMax;
    const index = this.#free.findIndex((claimant) => admits(claimant.token));
    if (index < 0 && !isExhausted) return;
    const record = isExhausted ? null : await readJobRecord(this.#queue, this.position, job);
    if (job.isDelayed) this.writes.push({ delete: delayKey(this.#queue, job) });
    if (record !== null) return this.#claim(index, job, record, job);
    this.writes.push({ delete: jobKey(this.#queue, job), ifRevision: job.revision });
    this.#park(job, isExhausted ? 'lost' : this.#causeOfAbsence(job), job.value);
  }

  async #addRetries(): Promise<void> {
    const { client, parkedLog } = this.#queue;
    const { requested } = this.#view.retries;
    const isDone = (): boolean => this.#isFull || this.position.retried >= requested;
    if (isDone()) return;
    const range = (await parkedRange(this.#queue)) ?? { low: 0, high: 0 };
    for (let from = Math.max(range.low, nextRetryAt(this.#view)); from < range.high && !isDone(); ) {
      const { records, next } = await client.read(parkedLog, { from, limit: RETRY_PAGE_RECORDS });
      if (records.length === 0) break;
      for (const entry of records) {
        const event = parseEvent(entry);
        if (event?.type !== 'retry' || isDone()) continue;
        const record = await readJobRecord(this.#queue, this.position, event);
        if (record === null) this.#park(event, this.#causeOfAbsence(event), null);
        else this.#claim(0, event, record, null);
        this.position = { ...this.position, retried: this.position.retried + 1, retryAt: entry.offset + 1 };
      }
      from = next;
    }
  }

  /** The log of parked jobs was trimmed or deleted while it had retries. */
  async #skipMissingRetries(): Promise<void> {
    const { parkedLog, action } = this.#queue;
    const { pendingRetries, retries } = this.#view;
    const missing = `${pendingRetries} of its retries were removed from "${parkedLog}" before they ran`;
    await this.#reportGap(
      new RefusedError(`${action}: ${missing}; ${GAP_REMEDY}`, CODES.trimmed, 'trimmed-away'),
    );
    this.position = { ...this.position, retried: retries.requested };
  }

  /** Adopts the identity of a restored log, or skips a gap. */
  async #relocate(): Promise<void> {
    const { client, log, action } = this.#queue;
    const stored = this.position;
    const located = await locatePosition(client, log, stored, THOROUGH_BYTES);
    if (located.state !== 'ok') await this.#reportGap(gapError(action, stored, located, GAP_REMEDY));
    const generation = stored.generation + (located.state === 'log-replaced' ? 1 : 0);
    this.position = { ...stored, ...located.position, generation };
    if (located.state !== 'trimmed') return;
    const { offset } = parseCursor(stored.cursor);
    this.#park({ generation, offset }, 'trimmed', null, parseCursor(this.position.cursor).offset - offset);
  }

  async #reportGap(error: RefusedError): Promise<void> {
    const claimant = this.#free.find(({ onGap }) => onGap);
    if (claimant === undefined) throw error;
    await awaitGapCallback(claimant.onGap?.(error), this.#queue.action, claimant.signal);
  }

  #claim(index: number, { generation, offset }: JobId, record: LogRecord, job: OpenJob | null): void {
    const claimant = this.#free.splice(index, 1)[0] as C;
    const { token, slot } = claimant;
    const attempt = (job?.value.attempts ?? 0) + 1;
    const value: JobValue = {
      attempts: attempt,
      attemptsMax: claimant.attempts,
      token,
      slot,
      worker: this.#view.workers.get(token) ?? '',
      failedOn: job?.value.failedOn ?? [],
    };
    const put = jobKey(this.#queue, { generation, offset });
    const write = this.writes.push({ put, value: JSON.stringify(value), ifRevision: job?.revision }) - 1;
    this.claims.push({ claimant, generation, offset, record, attempt, write });
  }

  #causeOfAbsence({ generation }: JobId): 'trimmed' | 'log-replaced' {
    return generation === this.position.generation ? 'trimmed' : 'log-replaced';
  }

  #park({ generation, offset }: JobId, cause: keyof typeof ERRORS, job: JobValue | null, count = 1): void {
    const { attempts = 0, worker = '' } = job ?? {};
    this.parked.push({
      generation,
      offset,
      count,
      cause,
      attempts,
      exitCode: null,
      error: count === 1 ? ERRORS[cause] : `records ${offset} to ${offset + count - 1} were trimmed unread`,
      worker,
    });
  }
}

const ERRORS = {
  lost: 'its worker died or lost its lock',
  trimmed: 'its record was trimmed before it finished',
  'log-replaced': 'its log was replaced before it finished',
} as const;
