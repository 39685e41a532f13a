/** Waits until the jobs of a range of records have ended. */

import { CODES } from '../../../base/codes.ts';
import { RefusedError } from '../../../base/errors.ts';
import { awaitNotification, whenAborted } from '../../callbacks.ts';
import type { ReadResult } from '../../data/append-log.ts';
import { refusalForGap } from '../../data/gap-errors.ts';
import { cursorAt } from '../../data/log-record.ts';
import { outlastOutage } from '../../request/retry.ts';
import { parseCursor } from '../consumer-position.ts';
import { GAP_REMEDY, readBacklog } from './backlog.ts';
import { QueueChanges } from './changes.ts';
import { type Queue, type QueueView, readView } from './layout.ts';
import { parkedJobs, parkedRange } from './parked-log.ts';
import { pause } from './pause.ts';

/** The pause between two reads of a busy queue. */
const PROGRESS_PAUSE_MS = 100;

/** The options of `queues.wait`. */
export interface BatchOptions {
  /** The offset of the batch's first record; by default that of the queue's oldest unfinished or retained job. */
  readonly from?: number | undefined;
  /** The offset after its last record; by default the end of the log when the call starts. */
  readonly to?: number | undefined;
  /** How long to wait for a cluster that is unreachable at the start, in milliseconds; two minutes by default. */
  readonly waitMs?: number | undefined;
  /** Ends the wait. The call rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /** Called at the start, and up to ten times per second while the queue changes. */
  readonly onProgress?: ((progress: BatchProgress) => void) | undefined;
  /** Called once per outage. The wait continues afterwards. */
  readonly onOutage?: ((error: Error) => void) | undefined;
}

/** The jobs of a batch by state. The others are completed or dropped. */
export interface BatchProgress {
  /** The offset of the batch's first record. */
  readonly from: number;
  /** The offset after its last record. */
  readonly to: number;
  /** The number of its records. */
  readonly total: number;
  /** The jobs that wait for a worker or for their retry. */
  readonly waiting: number;
  /** The jobs that a worker is running. */
  readonly running: number;
  /** The jobs that are parked. */
  readonly parked: number;
  /** The records that no worker has run or will run, because the queue began after them. Absent if there are none. */
  readonly skipped?: number;
  /** The number of the queue's workers. */
  readonly workers: number;
}

export class Batch {
  readonly #queue: Queue;
  readonly #options: BatchOptions;
  /** The log as it was at the start. */
  readonly #head: ReadResult;
  readonly #to: number;
  #from: number | null;
  /** How many of the queue's parked jobs belong to other batches. */
  #parkedElsewhere: number | null = null;

  constructor(queue: Queue, options: BatchOptions, head: ReadResult) {
    this.#queue = queue;
    this.#options = options;
    this.#head = head;
    this.#to = options.to ?? head.count;
    this.#from = options.from ?? null;
  }

  async wait(): Promise<BatchProgress> {
    const { clock } = this.#queue.client;
    const { signal = new AbortController().signal, onProgress, onOutage } = this.#options;
    const changes = new QueueChanges(this.#queue);
    const stopListening = whenAborted(signal, changes.wake);
    try {
      for (;;) {
        signal.throwIfAborted();
        const { view, end, progress } = await outlastOutage(clock, () => this.#read(), { signal, onOutage });
        await awaitNotification(onProgress?.(progress), clock);
        if (progress.waiting + progress.running === 0) return progress;
        await pause(clock, PROGRESS_PAUSE_MS, signal);
        await changes.wait(view, end);
      }
    } finally {
      stopListening();
      changes.close();
    }
  }

  async #read(): Promise<{ view: QueueView; end: string; progress: BatchProgress }> {
    const queue = this.#queue;
    const view = await readView(queue);
    const end = await this.#readEnd();
    const { low, state } = await readBacklog(queue, view);
    // Until a worker has skipped the gap of a replaced log, the queue's jobs are those of the earlier log.
    const generation = (view.position?.generation ?? 0) + (state === 'log-replaced' ? 1 : 0);
    const own = view.jobs.filter((job) => job.generation === generation);
    const to = this.#to;
    const { position } = view;
    const recordedStart = position?.first?.generation === generation ? position.first.offset : 0;
    const start = position === null || state === 'log-replaced' ? low : recordedStart;
    this.#from ??= Math.min(to, low, Math.max(start, this.#head.next), ...own.map(({ offset }) => offset));
    const from = this.#from;
    const jobs = own.filter(({ offset }) => offset >= from && offset < to);
    const running = jobs.filter(({ isRunning }) => isRunning).length;
    const waiting = Math.max(0, to - Math.max(from, low)) + jobs.length - running + view.pendingRetries;
    if (waiting > 0 && state !== 'ok' && view.workers.size === 0) {
      const isTrimmed = state === 'trimmed';
      const gap = isTrimmed ? 'records were trimmed before they were claimed' : 'the log was recreated';
      throw refusalForGap(`${queue.action}: ${gap}`, isTrimmed ? 'trimmed-away' : 'no-such-log', GAP_REMEDY);
    }
    // Only the first and the last count read the log of parked jobs.
    if (this.#parkedElsewhere === null || waiting + running === 0)
      this.#parkedElsewhere = view.parked - (view.parked === 0 ? 0 : await this.#countParked(generation));
    const parked = Math.max(0, view.parked - this.#parkedElsewhere);
    // A job that was retried since the view is no longer parked, but has not ended either.
    if (
      waiting + running === 0 &&
      view.parked > 0 &&
      (await readView(queue)).retries.requested !== view.retries.requested
    )
      return this.#read();
    const skipped = Math.min(to, start) > from && { skipped: Math.min(to, start) - from };
    const progress = {
      from,
      to,
      total: to - from,
      waiting,
      running,
      parked,
      ...skipped,
      workers: view.workers.size,
    };
    return { view, end, progress };
  }

  /** The cursor at the end of the log. Throws if the batch's records are gone with their log, or after a restore. */
  async #readEnd(): Promise<string> {
    const { client, log, action } = this.#queue;
    const { cursor, count } = await client.read(log, { limit: 0 });
    const [now, first] = [parseCursor(cursor), parseCursor(this.#head.cursor)];
    if (count >= this.#head.count && (now.cluster !== first.cluster || now.id === first.id))
      return cursorAt(count, now.identity);
    throw new RefusedError(`${action}: the log was replaced during the wait`, CODES.notFound, 'no-such-log');
  }

  /** Without `from`, a parked job counts even if its record is no longer retained. */
  async #countParked(generation: number): Promise<number> {
    const from = this.#options.from ?? 0;
    let parked = 0;
    for await (const { job } of parkedJobs(this.#queue, (await parkedRange(this.#queue))?.high ?? 0)) {
      if (job.generation !== generation) continue;
      parked += Math.max(0, Math.min(this.#to, job.offset + job.count) - Math.max(from, job.offset));
    }
    return parked;
  }
}
