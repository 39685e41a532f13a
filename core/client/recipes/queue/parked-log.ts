/**
 * The log of a queue's parked jobs. It has a record for each job that was parked, and a later one if that job was
 * retried or dropped. So any number of parked jobs, or of retries, needs no further key.
 */

import type { LogRecord } from '../../data/log-record.ts';
import type { Write } from '../../options/types.ts';
import { isRefusal } from '../../request/outcome.ts';
import { hasShape, type Shape } from '../layout.ts';
import type { JobId, Queue, QueueView } from './layout.ts';

/** How much of an attempt's error is stored. The end is kept, since a program's last output explains its failure. */
export const ERROR_CHARACTERS_MAX = 2_000;

/** A job that the queue has given up. */
export interface ParkedJob {
  /** The offset of its record. */
  readonly offset: number;
  /** 1, or the number of consecutive records that a gap removed before they were claimed. */
  readonly count: number;
  /** Its last attempt failed or lost its worker, or its record was trimmed or was in an earlier log of this name. */
  readonly cause: 'failed' | 'lost' | 'trimmed' | 'log-replaced';
  /** The number of its attempts. */
  readonly attempts: number;
  /** The exit code of its last attempt, if that had one. */
  readonly exitCode: number | null;
  /** The last 2,000 characters of the error's message, or of a command's stderr. */
  readonly error: string;
  /** The name of its last worker; empty if it had none. */
  readonly worker: string;
}

export interface Parking extends ParkedJob, JobId {}

/** `entry` is the offset, in this log, of the record that parked the job. */
export type ParkedEvent =
  | ({ readonly type: 'park' } & Parking)
  | ({ readonly type: 'retry'; readonly entry: number } & JobId)
  | { readonly type: 'drop'; readonly entry: number };

const ID_SHAPE: Shape = { generation: 'number', offset: 'number' };
const SHAPES: Readonly<Record<ParkedEvent['type'], Shape>> = {
  park: {
    ...ID_SHAPE,
    count: 'number',
    cause: 'string',
    attempts: 'number',
    exitCode: 'number|null',
    error: 'string',
    worker: 'string',
  },
  retry: { ...ID_SHAPE, entry: 'number' },
  drop: { entry: 'number' },
};

/** Null for a record that no queue wrote. */
export function parseEvent({ text }: LogRecord): ParkedEvent | null {
  try {
    const event = JSON.parse(text ?? '') as ParkedEvent;
    return hasShape(event, SHAPES[event.type]) ? event : null;
  } catch {
    return null;
  }
}

export const appendEvent = ({ parkedLog }: Queue, event: ParkedEvent): Write => ({
  append: parkedLog,
  data: JSON.stringify(event),
});

export function parkWrites(queue: Queue, jobs: readonly Parking[]): Write[] {
  if (jobs.length === 0) return [];
  return [
    ...jobs.map((job) => appendEvent(queue, { type: 'park', ...job })),
    { add: `${queue.prefix}parked`, by: jobs.reduce((sum, { count }) => sum + count, 0) },
  ];
}

/** The offsets of the log's records; null if it does not exist. */
export async function parkedRange({
  client,
  parkedLog,
}: Queue): Promise<{ readonly low: number; readonly high: number } | null> {
  try {
    const { next, count } = await client.read(parkedLog, { limit: 0 });
    return { low: next, high: count };
  } catch (error) {
    if (isRefusal(error, 'no-such-log')) return null;
    throw error;
  }
}

/** Call this before a write that parks a job. A queue in which nothing fails has no such log. */
export async function ensureParkedLog(queue: Queue): Promise<void> {
  if ((await parkedRange(queue)) !== null) return;
  await queue.client.logs.create(queue.parkedLog).catch((error: unknown) => {
    if (!isRefusal(error, 'log-exists')) throw error;
  });
}

/** The counter, unless the log was emptied or deleted behind its back. */
export async function countParked(queue: Queue, { parked }: QueueView): Promise<number> {
  const range = parked > 0 ? await parkedRange(queue) : null;
  return range === null || range.low === range.high ? 0 : parked;
}

async function* eventsBefore({ client, parkedLog }: Queue, end: number) {
  for await (const record of client.tail(parkedLog)) {
    if (record.offset >= end) return;
    yield { entry: record.offset, event: parseEvent(record) };
  }
}

/** The jobs that were parked when the log ended at `end`. It reads the log twice, so that it need not hold them all. */
export async function* parkedJobs(
  queue: Queue,
  end: number,
): AsyncGenerator<{ readonly entry: number; readonly job: Parking }, void, undefined> {
  if (end === 0) return;
  const removed = new Set<number>();
  for await (const { event } of eventsBefore(queue, end))
    if (event !== null && event.type !== 'park') removed.add(event.entry);
  for await (const { entry, event } of eventsBefore(queue, end))
    if (event?.type === 'park' && !removed.has(entry)) yield { entry, job: event };
}

/** The offset at or after which the log has the next retry that is not claimed yet. */
export const nextRetryAt = ({ position, retries }: QueueView): number =>
  position === null || position.retried === retries.base ? retries.from : position.retryAt;

export function withoutGeneration(job: Parking): ParkedJob {
  const { offset, count, cause, attempts, exitCode, error, worker } = job;
  return { offset, count, cause, attempts, exitCode, error, worker };
}
