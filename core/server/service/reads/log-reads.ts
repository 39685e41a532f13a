/** Builds the responses that need a log's files: pages of records, and the times in a listing of logs. */

import { critical } from '../../../base/assert.ts';
import { DamagedRecordsError } from '../../../base/errors.ts';
import { CONCURRENT_FILE_OPERATIONS_MAX, PAGE_BYTES_MAX, PAGE_RECORDS_MAX } from '../../../base/limits.ts';
import { pageHead, type RecordPage } from '../../../base/record-page.ts';
import type { LogInfo } from '../../../state-machine/commands.ts';
import type { TimeSpan } from '../../../state-machine/image.ts';
import type { Machine } from '../../../state-machine/machine.ts';
import type { Storage } from '../../../storage/interface.ts';
import type { LogTimes, RequestBody, ResponseBody } from '../../../wire/client-messages.ts';
import { findByTime, isIn } from './time-search.ts';

export type ReadLogBody = Extract<RequestBody, { type: 'read-log' }>;
export type Records = Extract<ResponseBody, { type: 'records' }>;

export const pageRecords = ({ limit }: ReadLogBody): number => Math.min(Math.max(1, limit), PAGE_RECORDS_MAX);

export async function readPage(
  storage: Storage,
  log: LogInfo,
  from: number,
  body: ReadLogBody,
): Promise<RecordPage> {
  const to = Math.min(log.count, from + pageRecords(body));
  try {
    return await critical(() => storage.readRecords(log.id, { from, to, bytesMax: PAGE_BYTES_MAX }));
  } catch (error) {
    // Such a read only locates an offset, as each consumer does with the log's start.
    if (body.limit === 0 && error instanceof DamagedRecordsError) return { records: [], times: [] };
    throw error;
  }
}

/** Reads the first consecutive records in the request's period. There may be none even before the log's end. */
export async function readPeriod(
  storage: Storage,
  { log, spans }: { readonly log: LogInfo; readonly spans: readonly TimeSpan[] },
  body: ReadLogBody,
): Promise<Pick<Records, 'from' | 'untimed'> & RecordPage> {
  const period = { sinceMs: body.sinceMs ?? 0, untilMs: body.untilMs ?? Number.POSITIVE_INFINITY };
  const readTimes = (from: number, to: number) => storage.readTimes(log.id, { from, to });
  const { offset, isMatch, untimed } = await findByTime(
    { count: log.count, spans, readTimes },
    body.from,
    period,
  );
  const found = { from: offset, ...(untimed > 0 && { untimed }) };
  if (!isMatch) return { ...found, records: [], times: [] };
  const page = await readPage(storage, log, offset, body);
  const end = page.times.findIndex((timeMs) => !isIn(period, timeMs));
  return { ...found, ...(end < 0 ? page : pageHead(page, end)) };
}

/** The times of the first and the last retained record of those logs whose last record has one. */
export async function readLogTimes(
  storage: Storage,
  machine: Machine,
  logs: readonly LogInfo[],
): Promise<LogTimes[]> {
  const timed = logs.flatMap(({ id, name, start, count }) => {
    const lastMs = machine.recordTimes.lastMs(name);
    return start < count && lastMs !== undefined ? { id, name, lastMs } : [];
  });
  const times: LogTimes[] = [];
  // One read after the other would take a slow disk seconds for a page of logs.
  for (let at = 0; at < timed.length; at += CONCURRENT_FILE_OPERATIONS_MAX) {
    const reads = timed.slice(at, at + CONCURRENT_FILE_OPERATIONS_MAX).map(async ({ id, name, lastMs }) => ({
      log: name,
      // Damage must not hide the other logs. A read of the record reports it.
      firstMs: await storage.firstTime(id).catch(() => null),
      lastMs,
    }));
    times.push(...(await Promise.all(reads)));
  }
  return times;
}
