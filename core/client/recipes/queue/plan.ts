/**
 * Decides which jobs the waiting workers of one client claim, and which jobs must be parked instead. It only reads.
 *
 * Unfinished jobs come first, then retries of parked jobs, then new records. So the number of keys does not depend on
 * the backlog. Jobs that another slot has reserved and is about to run come last.
 */

import type { RefusedError } from '../../../base/errors.ts';
import { BATCH_WRITES_MAX } from '../../../base/limits.ts';
import { awaitGapCallback } from '../../callbacks.ts';
import type { ReadResult } from '../../data/append-log.ts';
import { refusalForGap, refusalForLost } from '../../data/gap-errors.ts';
import { cursorAt, type LogRecord } from '../../data/log-record.ts';
import type { Write } from '../../options/types.ts';
import { describeLost, isRefusal, lostOf } from '../../request/outcome.ts';
import { THOROUGH_BYTES } from '../consumer-history.ts';
import { locatePosition, parseCursor, positionAfter, positionAfterLost } from '../consumer-position.ts';
import { gapError } from '../consumer-run.ts';
import { type Admission, DELAYED_JOBS_MAX } from './admission.ts';
import { GAP_REMEDY } from './backlog.ts';
import {
  type JobId,
  type JobValue,
  jobKey,
  type OpenJob,
  type Queue,
  type QueuePosition,
  type QueueView,
} from './layout.ts';
import { nextRetryAt, type Parking, parkedRange, parseEvent } from './parked-log.ts';
import {
  cancelReservation,
  RESERVED_PER_SLOT_MAX,
  RESERVED_RECORD_BYTES_MAX,
  slotId,
} from './reservations.ts';
import { afterLoss, isSuspect, lostTogether } from './suspects.ts';

/** How many jobs one transaction claims or parks. Each takes up to four of its steps. */
export const JOBS_PER_TURN_MAX = 24;
/** Fewer waiting jobs than this gain nothing from reservations. */
const RESERVING_BACKLOG_MIN = 16;
const STEPS_PER_JOB = 4;
const RETRY_PAGE_RECORDS = 64;

/** One free slot of a worker. */
export interface Claimant {
  readonly token: number;
  readonly slot: number;
  readonly attempts: number;
  /** How many further jobs to reserve for it; null if it has not run a job yet. */
  readonly wanted: number | null;
  readonly signal: AbortSignal;
  readonly onGap: ((error: RefusedError) => void) | undefined;
}

interface PlannedJob extends JobId {
  readonly record: LogRecord;
  /** The write that puts the job's key. */
  readonly write: Write;
}

export interface PlannedClaim<C> extends PlannedJob {
  readonly claimant: C;
  readonly attempt: number;
  readonly reserved: PlannedJob[];
}

/** The record of a job, and up to `limit` − 1 that follow it. Empty if the record is gone. */
export async function readJobRecords(
  queue: Queue,
  position: QueuePosition,
  { generation, offset }: JobId,
  limit = 1,
): Promise<readonly LogRecord[]> {
  if (generation !== position.generation) return [];
  try {
    const from = cursorAt(offset, parseCursor(position.cursor).identity);
    return (await readIntact(queue, from, limit)).records;
  } catch (error) {
    if (isRefusal(error, 'trimmed-away', 'records-lost')) return [];
    throw error;
  }
}

/** Ends before lost records, and fails only if the first one is lost. */
function readIntact({ client, log }: Queue, from: string, limit: number): Promise<ReadResult> {
  return client.read(log, { from, limit }).catch((error: unknown) => {
    const intactCount = (lostOf(error)?.from ?? 0) - parseCursor(from).offset;
    if (intactCount <= 0) throw error;
    return client.read(log, { from, limit: intactCount });
  });
}

export class ClaimPlan<C extends Claimant> {
  /** The queue's position afterwards. */
  position: QueuePosition;
  readonly writes: Write[] = [];
  readonly claims: PlannedClaim<C>[] = [];
  readonly parked: Parking[] = [];
  readonly #queue: Queue;
  readonly #view: QueueView;
  readonly #admission: Admission;
  readonly #claimants: readonly C[];
  /** The open jobs whose keys the plan changes. */
  readonly #changed = new Set<OpenJob>();
  /** The claimants that have no job yet. */
  #free: C[];
  /** How many jobs the plan may claim. */
  #room: number;
  /** How many more jobs it may reserve, and how many steps of the transaction its reservations take. */
  #reservable: number;
  #reservationSteps = 0;
  readonly #longestReservation: number;

  /** If the table of keys `isNearlyFull`, the plan adds at most one key. */
  constructor(queue: Queue, admission: Admission, claimants: readonly C[], isNearlyFull: boolean) {
    this.#queue = queue;
    this.#admission = admission;
    this.#view = admission.view;
    this.#claimants = claimants;
    this.#free = ofWorkers(claimants, (token) => !admission.isHeld(token));
    this.#room = Math.min(this.#free.length, isNearlyFull ? 1 : JOBS_PER_TURN_MAX);
    this.#longestReservation = Math.max(
      0,
      ...[...admission.reservations.values()].map(({ length }) => length),
    );
    const wanted = this.#free.reduce((sum, claimant) => sum + this.#wantedBy(claimant), 0);
    this.#reservable = isNearlyFull || admission.isThrottled ? 0 : Math.min(wanted, BATCH_WRITES_MAX);
    this.position = this.#view.position as QueuePosition;
  }

  get isEmpty(): boolean {
    return this.writes.length === 0 && this.position === this.#view.position;
  }

  /** Whether a claimant is left that could take a new record. */
  get wantsRecords(): boolean {
    return this.#free.length > 0;
  }

  async make(): Promise<void> {
    try {
      await this.#choose();
    } catch (error) {
      if (!isRefusal(error, 'trimmed-away', 'no-such-log')) throw error;
      if (this.isEmpty) await this.#relocate();
    }
    if (this.isEmpty && this.wantsRecords && this.#view.pendingRetries > 0) await this.#skipMissingRetries();
    for (const { claimant, reserved } of this.claims) {
      const [first] = this.#admission.reservations.get(slotId(claimant.token, claimant.slot)) ?? [];
      if (first && !this.#changed.has(first)) this.writes.push(cancelReservation(this.#queue, first));
      this.writes.push(...reserved.map(({ write }) => write));
    }
  }

  async #choose(): Promise<void> {
    const admission = this.#admission;
    const { view, due } = admission;
    const limit = Math.max(0, this.#room + this.#reservable - view.pendingRetries);
    const page = await readIntact(this.#queue, this.position.cursor, limit).catch((error: unknown) =>
      this.#skipLostRecords(error),
    );
    if (page === null || this.#settleLost()) return;
    const { records, count } = page;
    const { open, taken } = this.#splitReserved();
    // With few jobs, each worker gets its share, so that one node does not run them all while the others are idle.
    const unstarted = open.length + count - parseCursor(this.position.cursor).offset;
    const available = due.length + view.pendingRetries + taken.length + unstarted;
    const share = new Set(this.#free.map(({ token }) => token)).size / view.workers.size;
    this.#room = Math.min(this.#room, Math.ceil(available * share));
    // Each worker's last jobs are not reserved, since the workers would only take them from each other.
    this.#reservable = Math.min(this.#reservable, Math.floor((unstarted * share) / 2));
    if (unstarted < RESERVING_BACKLOG_MIN) this.#reservable = 0;
    // A suspect needs a worker without a job, so it must be placed first.
    for (const job of due) if (!this.#isFull && isSuspect(job)) await this.#addOpen(job);
    for (const job of due) if (!this.#isFull && !isSuspect(job)) await this.#addOpen(job);
    const hasPlacedAll = await this.#addReserved(open);
    const mayStart = ofWorkers(this.#free, (token) => admission.admitsNew(token));
    const mayNotStart = this.#free.filter((claimant) => !mayStart.includes(claimant));
    this.#free = mayStart;
    await this.#addRetries();
    if (hasPlacedAll) this.#addNew(records);
    if (taken.length > 0 && admission.admitsStart) this.#free.push(...mayNotStart);
    for (const job of taken) if (!this.#isFull) await this.#addOpen(job);
  }

  /** Records what a dead worker's jobs have lost. That comes before any claim, which would hide who ran beside whom. */
  #settleLost(): boolean {
    const lost = lostTogether(this.#view, JOBS_PER_TURN_MAX);
    for (const job of lost) {
      const value = afterLoss(job.value, lost.length === 1);
      if (value === null) this.#parkOpen(job, 'lost');
      else this.writes.push(this.#put(job, value, job));
    }
    return lost.length > 0;
  }

  /** `taken` are the reserved jobs that another slot is about to run, beginning with those that it would run last. */
  #splitReserved(): { readonly open: OpenJob[]; readonly taken: OpenJob[] } {
    const own = new Set(this.#claimants.map(({ token, slot }) => slotId(token, slot)));
    const open: OpenJob[] = [];
    const taken: OpenJob[] = [];
    for (const [id, jobs] of this.#admission.reservations)
      (own.has(id) || this.#admission.isAbandoned(jobs[0]) ? open : taken).push(...jobs);
    return {
      open: open.sort((a, b) => a.offset - b.offset),
      taken: taken.sort((a, b) => b.offset - a.offset),
    };
  }

  /** Claims these jobs in their order, or reserves them again. Returns false if some are left. */
  async #addReserved(jobs: readonly OpenJob[]): Promise<boolean> {
    let page: LogRecord[] = [];
    for (const [at, job] of jobs.entries()) {
      if (!this.#canStart && this.#reserver === undefined) return false;
      if (page.length === 0) {
        const next = jobs.slice(at, at + RESERVED_PER_SLOT_MAX);
        const adjacent = next.filter(({ offset }, index) => offset === job.offset + index).length;
        page = [...(await readJobRecords(this.#queue, this.position, job, adjacent))];
      }
      const record = page.shift();
      if (this.#isFull) {
        if (record === undefined || !this.#reserve(job, record, job)) return false;
      } else if (record === undefined) this.#parkOpen(job, 'trimmed');
      else this.#claim(0, job, record, job);
    }
    return true;
  }

  #addNew(records: readonly LogRecord[]): void {
    // Each reserved job may become a delayed one.
    const keysLeft = DELAYED_JOBS_MAX - this.#view.jobs.length - this.#room;
    this.#reservable = this.#view.pendingRetries > 0 ? 0 : Math.min(this.#reservable, keysLeft);
    for (const record of records) {
      const id = { generation: this.position.generation, offset: record.offset };
      if (this.#canStart) this.#claim(0, id, record, null);
      else if (!this.#reserve(id, record, null)) return;
      this.position = { ...this.position, ...positionAfter([record], this.position) };
    }
  }

  /** Reservations take the steps that the claims have left, so no claim may follow one. */
  get #isFull(): boolean {
    const claims = this.claims.length;
    const hasSteps = claims + this.parked.length < JOBS_PER_TURN_MAX && this.#reservationSteps === 0;
    return !this.wantsRecords || claims >= this.#room || !hasSteps;
  }

  /** Whether the plan can claim a further job for its first attempt. */
  get #canStart(): boolean {
    return !this.#isFull && this.#admission.admitsStart;
  }

  /** The other slots' reservations show a new slot that the jobs are quick, which saves it a turn. */
  #wantedBy({ wanted }: C): number {
    return wanted ?? Math.min(RESERVED_PER_SLOT_MAX, this.#longestReservation);
  }

  /** The claim whose slot gets the next reservation. */
  get #reserver(): PlannedClaim<C> | undefined {
    // The position, the counter of parked jobs and the next reservation need steps too.
    const steps = STEPS_PER_JOB * (this.claims.length + this.parked.length + 2) + this.#reservationSteps;
    if (this.#reservable <= 0 || steps > BATCH_WRITES_MAX) return undefined;
    return this.claims.find(({ claimant, reserved }) => reserved.length < this.#wantedBy(claimant));
  }

  async #addOpen(job: OpenJob): Promise<void> {
    const index = this.#free.findIndex(({ token }) => this.#admission.admits(token, job));
    if (index < 0) return;
    const [record] = await readJobRecords(this.#queue, this.position, job);
    if (record === undefined) return this.#parkOpen(job, this.#causeOfAbsence(job));
    const { token } = this.#free[index] as C;
    this.#claim(index, job, record, job);
    if (isSuspect(job)) this.#free = this.#free.filter((claimant) => claimant.token !== token);
  }

  async #addRetries(): Promise<void> {
    const { client, parkedLog } = this.#queue;
    const { requested } = this.#view.retries;
    const isDone = (): boolean => !this.#canStart || this.position.retried >= requested;
    if (isDone()) return;
    const range = (await parkedRange(this.#queue)) ?? { low: 0, high: 0 };
    for (let from = Math.max(range.low, nextRetryAt(this.#view)); from < range.high && !isDone();) {
      const { records, next } = await client.read(parkedLog, { from, limit: RETRY_PAGE_RECORDS });
      if (records.length === 0) break;
      for (const entry of records) {
        const event = parseEvent(entry);
        if (event?.type !== 'retry' || isDone()) continue;
        const [record] = await readJobRecords(this.#queue, this.position, event);
        if (record === undefined) this.#park(event, this.#causeOfAbsence(event), null);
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
    await this.#reportGap(refusalForGap(`${action}: ${missing}`, 'trimmed-away', GAP_REMEDY));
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
    if (located.state === 'log-replaced')
      this.position = {
        ...this.position,
        first: { generation, offset: parseCursor(this.position.cursor).offset },
      };
    if (located.state !== 'trimmed') return;
    const { offset } = parseCursor(stored.cursor);
    this.#park({ generation, offset }, 'trimmed', null, parseCursor(this.position.cursor).offset - offset);
  }

  /** Rethrows any other error of a read at the queue's position. */
  async #skipLostRecords(error: unknown): Promise<null> {
    const lost = lostOf(error);
    if (lost === undefined) throw error;
    await this.#reportGap(refusalForLost(this.#queue.action, lost, GAP_REMEDY));
    const { generation, cursor } = this.position;
    const { offset } = parseCursor(cursor);
    const parking = { generation, offset, count: lost.to - offset, attempts: 0, exitCode: null, worker: '' };
    this.parked.push({ ...parking, cause: 'trimmed', error: describeLost(lost) });
    this.position = { ...this.position, ...positionAfterLost(lost, this.position) };
    return null;
  }

  async #reportGap(error: RefusedError): Promise<void> {
    const claimant = this.#claimants.find(({ onGap }) => onGap);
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
      failedOnHealthy: job?.value.failedOnHealthy,
      losses: job?.value.losses,
      wasSuspect: job?.value.wasSuspect,
      excused: job?.value.excused,
    };
    const write = this.#put({ generation, offset }, value, job);
    this.writes.push(write);
    this.#admission.onPlanned(token, job);
    this.claims.push({ claimant, generation, offset, record, attempt, write, reserved: [] });
  }

  #reserve({ generation, offset }: JobId, record: LogRecord, job: OpenJob | null): boolean {
    const claim = this.#reserver;
    if (claim === undefined || record.data.length > RESERVED_RECORD_BYTES_MAX) return false;
    const { token: reservedFor, slot, attempts: attemptsMax } = claim.claimant;
    const value = { attempts: 0, attemptsMax, token: null, slot, worker: '', failedOn: [], reservedFor };
    claim.reserved.push({ generation, offset, record, write: this.#put({ generation, offset }, value, job) });
    this.#reservable -= 1;
    this.#reservationSteps += job === null ? 1 : 2;
    return true;
  }

  #put(id: JobId, value: JobValue, job: OpenJob | null): Write {
    if (job !== null) this.#changed.add(job);
    return { put: jobKey(this.#queue, id), value: JSON.stringify(value), ifRevision: job?.revision };
  }

  #parkOpen(job: OpenJob, cause: keyof typeof ERRORS): void {
    this.#changed.add(job);
    this.writes.push({ delete: jobKey(this.#queue, job), ifRevision: job.revision });
    this.#park(job, cause, job.value);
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

/** Tests each worker once, since it may have hundreds of slots. */
function ofWorkers<C extends Claimant>(claimants: readonly C[], test: (token: number) => boolean): C[] {
  const tokens = new Set([...new Set(claimants.map(({ token }) => token))].filter(test));
  return claimants.filter(({ token }) => tokens.has(token));
}

const ERRORS = {
  lost: 'its worker died or lost its lock',
  trimmed: 'its record was trimmed before it finished',
  'log-replaced': 'its log was replaced before it finished',
} as const;
