/** Builds the responses that need a log's files: pages of records, and the times in a listing of logs. */

import { critical } from '../../../base/assert.ts';
import { DamagedRecordsError } from '../../../base/errors.ts';
import { CONCURRENT_FILE_OPERATIONS_MAX, PAGE_BYTES_MAX, PAGE_RECORDS_MAX } from '../../../base/limits.ts';
import type { RecordPage } from '../../../base/record-page.ts';
import type { LogInfo } from '../../../state-machine/commands.ts';
import type { TimeSpan } from '../../../state-machine/image.ts';
import type { Machine } from '../../../state-machine/machine.ts';
import type { Storage } from '../../../storage/interface.ts';
import type { LogTimes, RequestBody, ResponseBody } from '../../../wire/client-messages.ts';
import { readSelected } from './selected-records.ts';
import { countUntimed, findByTime } from './time-search.ts';

export type ReadLogBody = Extract<RequestBody, { type: 'read-log' }>;
export type Records = Extract<ResponseBody, { type: 'records' }>;

const WHOLE_LOG: TimeSpan = { from: 0, minMs: 0, maxMs: 0, isSorted: true };

export const isByTime = ({ sinceMs, untilMs }: ReadLogBody): boolean =>
  sinceMs !== undefined || untilMs !== undefined;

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

export type SelectedPage = RecordPage & Pick<Records, 'from' | 'untimed' | 'next' | 'skips'>;

/** Reads a page of a period, or in reverse. It may be empty even if more records follow. */
export async function readSelection(
  storage: Storage,
  machine: Machine,
  log: LogInfo,
  body: ReadLogBody,
): Promise<SelectedPage> {
  const isReverse = body.order === 'reverse';
  const period = { sinceMs: body.sinceMs ?? 0, untilMs: body.untilMs ?? Number.POSITIVE_INFINITY };
  const timed = {
    count: log.count,
    // Without a period, the records that have no time count too.
    spans: isByTime(body) ? machine.recordTimes.spans(log.name) : [WHOLE_LOG],
    earlierMs: machine.recordTimes.earlierMs(log.name),
    readTimes: (from: number, to: number) => storage.readTimes(log.id, { from, to }),
  };
  const range = isReverse
    ? { from: log.start, to: Math.min(body.from, log.count) }
    : { from: body.from, to: log.count };
  const limit = Math.min(pageRecords(body), 2 * Math.ceil((PAGE_BYTES_MAX * log.count) / log.bytes) || 1);
  const untimed = isReverse ? 0 : await countUntimed(timed, body.from, period);
  const found = await findByTime(timed, { ...range, period, limit, isReverse });
  const [first = found.next] = found.offsets;
  // A client of the previous release takes the records to be consecutive.
  const wanted = body.order ? found.offsets : found.offsets.filter((offset, at) => offset === first + at);
  const page = await readSelected(storage, log, body.limit === 0 ? [] : wanted);
  const offsets = wanted.slice(0, page.records.length);
  if (isReverse) offsets.reverse();
  const unread = found.offsets[offsets.length];
  const next = unread === undefined ? found.next : unread + Number(isReverse);
  const skips = offsets.slice(1).map((offset, at) => offset - (offsets[at] as number) - 1);
  return {
    ...page,
    from: offsets[0] ?? first,
    ...(untimed > 0 && { untimed }),
    ...(body.order && { next: isReverse && next <= log.start ? 0 : next }),
    ...(skips.some(Boolean) && { skips }),
  };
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
