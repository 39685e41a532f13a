/** Retries and drops parked jobs. */

import { CODES } from '../../../base/codes.ts';
import { RefusedError } from '../../../base/errors.ts';
import { BATCH_WRITES_MAX } from '../../../base/limits.ts';
import type { LockHandle } from '../../options/lock-handle.ts';
import { releaseQuietly, writeWithRetry } from '../steps.ts';
import { noSuchQueue, readBacklog } from './backlog.ts';
import { type Queue, type QueueView, type Retries, readView } from './layout.ts';
import { appendEvent, nextRetryAt, type ParkedEvent, parkedJobs, parkedRange } from './parked-log.ts';

/** The other three steps of a transaction check and put the key `retries`, and change the counter. */
const EVENTS_PER_WRITE = BATCH_WRITES_MAX - 3;

export type Selection = readonly number[] | 'all';

export interface Unparked {
  readonly count: number;
  readonly gone: number;
}

export async function unpark(queue: Queue, type: 'retry' | 'drop', selection: Selection): Promise<Unparked> {
  const lock = await queue.client.lock(queue.locks.parked);
  try {
    const earlier = await readView(queue);
    if (earlier.position === null) throw noSuchQueue(queue);
    const end = (await parkedRange(queue))?.high ?? 0;
    const view = await readView(queue);
    // If nothing was parked between the two reads, the counter should equal the jobs before `end`.
    const isExact = earlier.revisionOf('parked') === view.revisionOf('parked');
    if (selection !== 'all') await checkParked(queue, end, selection);
    return await new Unparking(queue, lock, view, end).run(type, selection, isExact);
  } finally {
    await releaseQuietly(lock);
  }
}

async function checkParked(queue: Queue, end: number, offsets: readonly number[]): Promise<void> {
  const missing = new Set(offsets);
  for await (const { job } of parkedJobs(queue, end)) missing.delete(job.offset);
  const [offset] = missing;
  if (offset !== undefined)
    throw new RefusedError(`${queue.action}: job ${offset} is not parked`, CODES.notFound, 'no-such-key');
}

class Unparking {
  readonly #queue: Queue;
  readonly #lock: LockHandle;
  readonly #view: QueueView;
  readonly #end: number;
  #retries: Retries;
  #revision: number;
  #events: ParkedEvent[] = [];
  /** What the next transaction adds to the counter of parked jobs. */
  #change = 0;

  constructor(queue: Queue, lock: LockHandle, view: QueueView, end: number) {
    this.#queue = queue;
    this.#lock = lock;
    this.#view = view;
    this.#end = end;
    const requested = view.position?.retried ?? 0;
    this.#retries = view.pendingRetries > 0 ? view.retries : { requested, base: requested, from: end };
    this.#revision = view.revisionOf('retries');
  }

  async run(type: 'retry' | 'drop', selection: Selection, isCounterExact: boolean): Promise<Unparked> {
    const queue = this.#queue;
    const view = this.#view;
    const offsets = selection === 'all' ? null : new Set(selection);
    const backlog = type === 'retry' ? await readBacklog(queue, view) : null;
    const retainedFrom =
      backlog?.state === 'ok' || backlog?.state === 'trimmed' ? await this.#logStart() : null;
    // A trim alone drops everything, and works on a full disk.
    const needsEvents = type === 'retry' || offsets !== null || view.pendingRetries > 0;
    let neededFrom = view.pendingRetries > 0 ? Math.min(this.#end, nextRetryAt(view)) : this.#end;
    const totals = { count: 0, gone: 0, all: 0 };
    for await (const { entry, job } of parkedJobs(queue, this.#end)) {
      const { generation, offset, count } = job;
      totals.all += count;
      const isSelected = offsets?.has(offset) ?? true;
      const isGone =
        generation !== view.position?.generation || retainedFrom === null || offset < retainedFrom;
      if (!isSelected || (type === 'retry' && isGone)) {
        neededFrom = Math.min(neededFrom, entry);
        totals.gone += isSelected ? count : 0;
        continue;
      }
      totals.count += count;
      this.#change -= count;
      if (needsEvents)
        this.#events.push(type === 'drop' ? { type, entry } : { type, entry, generation, offset });
      if (this.#events.length === EVENTS_PER_WRITE) await this.#flush();
    }
    // Corrects the counter after a trim or a retention limit of the user's.
    if (isCounterExact) this.#change += totals.all - view.parked;
    if (needsEvents) await this.#flush();
    if (neededFrom > 0) await queue.client.logs.trim(queue.parkedLog, neededFrom, { lock: this.#lock });
    await this.#flush();
    return { count: totals.count, gone: totals.gone };
  }

  async #logStart(): Promise<number> {
    return (await this.#queue.client.read(this.#queue.log, { limit: 0 })).next;
  }

  async #flush(): Promise<void> {
    if (this.#events.length === 0 && this.#change === 0) return;
    const { client, prefix, action } = this.#queue;
    const lock = this.#lock;
    const { requested, base, from } = this.#retries;
    const added = this.#events.filter(({ type }) => type === 'retry').length;
    this.#retries = { requested: requested + added, base, from };
    // The last two fields make the value unique, which shows whether a write with an unknown outcome was applied.
    const value = JSON.stringify({ ...this.#retries, token: lock.token, after: this.#revision });
    this.#revision = await writeWithRetry(
      client,
      [
        { put: `${prefix}retries`, value, ifRevision: this.#revision },
        { add: `${prefix}parked`, by: this.#change },
        ...this.#events.map((event) => appendEvent(this.#queue, event)),
      ],
      { action, lock },
    );
    this.#events = [];
    this.#change = 0;
  }
}
