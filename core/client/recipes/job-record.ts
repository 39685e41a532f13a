/** The stored record of a periodic job, and the listing that is derived from it. */

import type { KvEntry } from '../../wire/client-messages.ts';
import { hasShape, JOBS_PREFIX, parseValue, type Shape } from './layout.ts';
import { type AttemptedPeriod, isSameSchedule, type Schedule } from './periods.ts';

/** One attempt at a periodic job. Times are in milliseconds since 1970, by the clock of its node. */
export interface JobRun {
  /** The start of the period, such as `2026-12-26T00:00:00`: local time if the period exceeds an hour, or else UTC. */
  readonly period: string;
  /** The number of this attempt in the period, starting at 1. */
  readonly attempt: number;
  /** The machine that ran it. */
  readonly node: string;
  /** The fencing token of the job's lock. */
  readonly token: number;
  /** When it started. */
  readonly startedAt: number;
  /** When it ended; null if it is running or lost. */
  readonly finishedAt: number | null;
  /** A run is `lost` if its node died or lost the lock before recording a result. */
  readonly status: 'running' | 'succeeded' | 'failed' | 'lost';
  /** 0 after a success. After a failure, the error's `exitCode`, or else 1. Null if it is running or lost. */
  readonly exitCode: number | null;
}

/** A periodic job that has run at least once. Times are in milliseconds since 1970. */
export interface JobInfo {
  /** The name of the job. */
  readonly name: string;
  /** The length of the period. A calendar month counts as 30 days. */
  readonly everyMs: number;
  /** The number of calendar months in a period, if the job has such periods. */
  readonly everyMonths?: number;
  /** The time zone of the periods. */
  readonly timeZone: string;
  /** The last attempt. */
  readonly lastRun: JobRun;
  /** When the last successful run ended, or null. */
  readonly lastSuccessAt: number | null;
  /** When the job becomes overdue unless it succeeds again. */
  readonly overdueAt: number;
  /**
   * True after `overdueAt`. Also true if the last success is more than `overdueAfterMs` in the future, which means that
   * a clock is wrong.
   */
  readonly overdue: boolean;
}

export interface JobRecord extends Schedule, Pick<JobInfo, 'lastRun' | 'lastSuccessAt'> {
  readonly overdueAfterMs: number;
  readonly firstRunAt: number;
  readonly periods: readonly AttemptedPeriod[];
}

const RECORD_SHAPE: Shape = {
  everyMs: 'number',
  timeZone: 'string',
  overdueAfterMs: 'number',
  firstRunAt: 'number',
  lastSuccessAt: 'number|null',
};
const RUN_SHAPE: Shape = {
  period: 'string',
  attempt: 'number',
  node: 'string',
  token: 'number',
  startedAt: 'number',
  finishedAt: 'number|null',
  status: 'string',
  exitCode: 'number|null',
};
const PERIOD_SHAPE: Shape = { start: 'number', end: 'number', attempts: 'number', succeeded: 'boolean' };

export const runningKey = (key: string): string => `${key}@running`;

export function parseJobRecord(entry: KvEntry): JobRecord | null {
  const record = parseValue<JobRecord>(entry, RECORD_SHAPE);
  if (record === null || !hasShape(record.lastRun, RUN_SHAPE) || !Array.isArray(record.periods)) return null;
  return record.periods.every((period) => hasShape(period, PERIOD_SHAPE)) ? record : null;
}

/** The stored periods. Those of another schedule that lack `at` get the best estimate of their time. */
export function historyFor(record: JobRecord | null, schedule: Schedule): AttemptedPeriod[] {
  if (record === null) return [];
  const { periods, lastRun } = record;
  return periods.map((each) => {
    const fits = isSameSchedule(record, schedule) && each.end - each.start === schedule.everyMs;
    if (fits || each.at !== undefined) return each;
    return {
      ...each,
      at: each === periods.at(-1) ? lastRun.startedAt : Math.min(each.start, lastRun.startedAt),
    };
  });
}

/**
 * The record as JSON, and then ever shorter forms of it for a full table of values. They lose the earlier periods, which
 * only a clock that is several periods behind could repeat, then the time of the last call, and then the node's name.
 */
export function recordForms(record: JobRecord): string[] {
  const { at: _, ...current } = record.periods.at(-1) as AttemptedPeriod;
  const forms = [record];
  let { periods } = record;
  for (const earlier of record.periods.filter(({ start }) => start < current.start)) {
    periods = periods.filter((each) => each !== earlier);
    forms.push({ ...record, periods });
  }
  periods = periods.with(-1, current);
  forms.push({ ...record, periods }, { ...record, periods, lastRun: { ...record.lastRun, node: '' } });
  return forms.map((form) => JSON.stringify(form));
}

/** The record after its running attempt, which is that of the last period, has ended. */
export function finishedRecord(record: JobRecord, exitCode: number, finishedAt: number): JobRecord {
  const succeeded = exitCode === 0;
  return {
    ...record,
    lastSuccessAt: succeeded ? finishedAt : record.lastSuccessAt,
    lastRun: { ...record.lastRun, finishedAt, status: succeeded ? 'succeeded' : 'failed', exitCode },
    periods: record.periods.with(-1, { ...(record.periods.at(-1) as AttemptedPeriod), succeeded }),
  };
}

export function listJobs(entries: readonly KvEntry[], nowMs: number): JobInfo[] {
  const keys = new Set(entries.map(({ key }) => key));
  return entries.flatMap((entry) => {
    const record = parseJobRecord(entry);
    if (record === null) return [];
    const { everyMs, everyMonths, timeZone, lastRun, lastSuccessAt, overdueAfterMs } = record;
    const isLost = lastRun.status === 'running' && !keys.has(runningKey(entry.key));
    const since = lastSuccessAt ?? record.firstRunAt;
    return {
      name: entry.key.slice(JOBS_PREFIX.length),
      everyMs,
      ...(Number.isSafeInteger(everyMonths) ? { everyMonths: everyMonths as number } : {}),
      timeZone,
      lastRun: isLost ? { ...lastRun, status: 'lost' as const } : lastRun,
      lastSuccessAt,
      overdueAt: since + overdueAfterMs,
      overdue: Math.abs(nowMs - since) > overdueAfterMs,
    };
  });
}
