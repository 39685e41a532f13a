/** The locks, keys and values of a work queue. They are a stored format (docs/internals/recipes.md). */

import { SLOTS_MAX } from '../../../base/limits.ts';
import type { KvEntry } from '../../../wire/client-messages.ts';
import type { KvSnapshot } from '../../data/listing.ts';
import { checkLogName } from '../../options/arguments.ts';
import { type Position, parseCursor, parsePosition } from '../consumer-position.ts';
import {
  hasShape,
  INTERNAL_PREFIX,
  lockName,
  parseValue,
  type Shape,
  unexpectedValueError,
} from '../layout.ts';
import type { Primitives } from '../steps.ts';

export const QUEUES_PREFIX = `${INTERNAL_PREFIX}queues/`;
export const WORKERS_MAX = SLOTS_MAX;

/** A queue's names, and the client through which it is used. */
export interface Queue {
  readonly client: Primitives;
  readonly log: string;
  readonly name: string;
  /** Begins the messages of errors. */
  readonly action: string;
  readonly prefix: string;
  readonly parkedLog: string;
  readonly locks: Readonly<Record<'workers' | 'claims' | 'parked', string>>;
}

/** `verb` completes "Cannot … queue" in errors. */
export function queueOf(client: Primitives, log: string, name: string, verb: string): Queue {
  const action = `Cannot ${verb} queue "${name}" of "${log}"`;
  checkLogName(log, action);
  checkLogName(name, action);
  const lock = (role: string): string => lockName(name, action, { prefix: `${log}:${role}:` });
  return {
    client,
    log,
    name,
    action,
    prefix: `${QUEUES_PREFIX}${log}@${name}@`,
    parkedLog: `${log}.parked.${name}`,
    locks: { workers: lock('workers'), claims: lock('claims'), parked: lock('parked') },
  };
}

/** The key `position`. Every turn rewrites it, so its revision orders the turns. */
export interface QueuePosition extends Position {
  /** How often the log was replaced. An offset identifies a job only within one generation. */
  readonly generation: number;
  /** How many retries of parked jobs have been claimed, and where the log of parked jobs has the next. */
  readonly retried: number;
  readonly retryAt: number;
  /** The first job of its generation. No worker has run the earlier records. Absent in data written by 0.12.0. */
  readonly first?: JobId;
  readonly streak?: FailureStreak;
}

/** The first attempts that have failed since the queue's last success. */
export interface FailureStreak {
  readonly failures: number;
  /** The `completedCount`, the requested retries and the revision of the view in which they were counted. */
  readonly completed: number;
  readonly requested: number;
  readonly revision: number;
}

/** The key `retries`. Only the holder of the lock `parked` writes it, so a request does not conflict with claims. */
export interface Retries {
  readonly requested: number;
  /** Retry number `base` is the first one at or after the offset `from` in the log of parked jobs. */
  readonly base: number;
  readonly from: number;
}

export interface JobId {
  readonly generation: number;
  readonly offset: number;
}

/** The key of a job that is reserved or started, and has not ended. */
export interface JobValue {
  /** The attempts that count, including a running one. */
  readonly attempts: number;
  readonly attemptsMax: number;
  /** The fencing token of the worker that has claimed it; null while it waits. */
  readonly token: number | null;
  readonly slot: number;
  /** The name of its last worker. */
  readonly worker: string;
  /** The fencing tokens of the last workers on which it has failed. */
  readonly failedOn: readonly number[];
  /** Whether one of them seemed healthy. The job's wait for a busy worker is then no stall. */
  readonly failedOnHealthy?: true | undefined;
  /** The fencing token of the worker whose `slot` intends to start this job soon. */
  readonly reservedFor?: number;
  /** How many consecutive attempts have lost their worker. */
  readonly losses?: number | undefined;
  /** Whether one of them did so although the job was a suspect already. */
  readonly wasSuspect?: true | undefined;
  /** How many of `attempts` lost their worker beside other jobs, and so may not be this job's fault. */
  readonly excused?: number | undefined;
  /** The retry delay, if the table had no room for its key. Each client counts it from when it first sees this value. */
  readonly delayMs?: number;
  /** The retry delay, from a failed first attempt until the next claim. */
  readonly firstDelayMs?: number | undefined;
}

export interface OpenJob extends JobId {
  readonly value: JobValue;
  readonly revision: number;
  readonly isRunning: boolean;
  readonly isDelayed: boolean;
}

/** A queue's keys as of one revision. */
export interface QueueView {
  readonly snapshot: KvSnapshot;
  /** Null if the queue does not exist. */
  readonly position: QueuePosition | null;
  readonly retries: Retries;
  readonly pendingRetries: number;
  readonly parked: number;
  /** The workers' names by fencing token. */
  readonly workers: ReadonlyMap<number, string>;
  /** In the order of their last changes. */
  readonly jobs: readonly OpenJob[];
  /** The revision of a key without its prefix; 0 if it is absent. */
  revisionOf(key: string): number;
}

export const NO_RETRIES: Retries = { requested: 0, base: 0, from: 0 };
const POSITION_SHAPE: Shape = { generation: 'number', retried: 'number', retryAt: 'number' };
const RETRIES_SHAPE: Shape = { requested: 'number', base: 'number', from: 'number' };
const JOB_SHAPE: Shape = {
  attempts: 'number',
  attemptsMax: 'number',
  token: 'number|null',
  slot: 'number',
  worker: 'string',
  failedOn: 'object',
};

export const workerKey = ({ prefix }: Queue, token: number): string => `${prefix}worker@${token}`;
export const jobKey = ({ prefix }: Queue, id: JobId): string => `${prefix}job@${id.generation}.${id.offset}`;
export const delayKey = ({ prefix }: Queue, id: JobId): string =>
  `${prefix}delay@${id.generation}.${id.offset}`;

/** A job that returns to the queue without having used an attempt. */
export const givenBack = (job: JobValue): JobValue => ({ ...job, token: null, attempts: job.attempts - 1 });

export function parseJob(entry: KvEntry): JobValue | null {
  const job = parseValue<JobValue>(entry, JOB_SHAPE);
  return Array.isArray(job?.failedOn) ? job : null;
}

/** Throws a UsageError if a key has a value that no queue wrote, because skipping it could lose a job. */
export function viewOf({ prefix, action }: Queue, snapshot: KvSnapshot): QueueView {
  const entries = new Map(snapshot.entries.map((entry) => [entry.key.slice(prefix.length), entry]));
  const revisionOf = (key: string): number => entries.get(key)?.revision ?? 0;
  const read = <T>(key: string, parse: (entry: KvEntry) => T | null): T | null => {
    const entry = entries.get(key);
    const value = entry === undefined ? null : parse(entry);
    if (entry !== undefined && value === null) throw unexpectedValueError(entry, action);
    return value;
  };
  const workers = new Map<number, string>();
  const jobs: OpenJob[] = [];
  // Most keys of a busy queue are reservations, and those of one slot have the same value.
  const values = new Map<string, JobValue>();
  for (const [key, { revision, value: text }] of entries) {
    const [, token, generation, offset] = /^(?:worker@(\d+)|job@(\d+)\.(\d+))$/.exec(key) ?? [];
    if (token !== undefined) workers.set(Number(token), text);
    if (offset === undefined) continue;
    const value = values.get(text) ?? (read(key, parseJob) as JobValue);
    values.set(text, value);
    // An imported job may have the token of a worker that joined later, since tokens are unique only in one cluster.
    const joinedAt = value.token === null ? 0 : revisionOf(`worker@${value.token}`);
    const isRunning = joinedAt > 0 && joinedAt < revision;
    const isDelayed = entries.has(`delay@${generation}.${offset}`);
    jobs.push({
      generation: Number(generation),
      offset: Number(offset),
      value,
      revision,
      isRunning,
      isDelayed,
    });
  }
  const position = read('position', (entry) => {
    const parsed = parsePosition(entry);
    return hasShape(parsed, POSITION_SHAPE) ? (parsed as QueuePosition) : null;
  });
  const retries = read('retries', (entry) => parseValue<Retries>(entry, RETRIES_SHAPE)) ?? NO_RETRIES;
  return {
    snapshot,
    position,
    retries,
    pendingRetries: Math.max(0, retries.requested - (position?.retried ?? 0)),
    parked: read('parked', ({ value }) => (/^-?\d+$/.test(value) ? Number(value) : null)) ?? 0,
    workers,
    jobs: jobs.sort((a, b) => a.revision - b.revision),
    revisionOf,
  };
}

/** A number that increases by one for each job that is completed or dropped. */
export const completedCount = ({ position, jobs, parked, pendingRetries }: QueueView): number =>
  parseCursor(position?.cursor ?? '').offset - jobs.length - parked - pendingRetries;

/** Whether a job has a key but no attempt yet, as a reserved one does. */
export const isUnstarted = ({ value }: OpenJob): boolean => value.attempts === 0;

/** A number that increases by one for each first attempt. */
export const startedCount = ({ position, jobs }: QueueView): number =>
  parseCursor(position?.cursor ?? '').offset + (position?.retried ?? 0) - jobs.filter(isUnstarted).length;

export async function readView(queue: Queue, signal?: AbortSignal): Promise<QueueView> {
  return viewOf(queue, await queue.client.kv.snapshot(queue.prefix, { signal }));
}
