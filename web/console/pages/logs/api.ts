// Reads a log's records from the gateway: a page, again only if it has changed, or all records of a period.

import { gateway, lineBatchesOf, RequestError } from '../session.ts';
import type { Period } from './period.ts';

export interface Log {
  readonly log: string;
  readonly guard: string | null;
  readonly start: number;
  /** The offset of the next record. */
  readonly count: number;
  readonly bytes: number;
  readonly keep?: { readonly bytes?: number; readonly ageMs?: number };
}

export interface LogRecord {
  readonly offset: number;
  /** In RFC 3339. Absent if the record is from before cluster version 6. */
  readonly time?: string;
  readonly data: string;
  /** `base64` if the record is not UTF-8. */
  readonly encoding?: 'base64';
}

export interface RecordPage {
  readonly records: readonly LogRecord[];
  /** The offset of the first record, or of the next one if there is none. */
  readonly start: number;
  /** Differs between two logs of the same name. */
  readonly identity: string | undefined;
  /** The records that arrived between two reads of the tail and were in neither, with the first one's offset. */
  readonly skipped?: { readonly from: number; readonly count: number } | undefined;
}

type Query = Readonly<Record<string, string | number>>;

async function* batchesOf(response: Response): AsyncGenerator<LogRecord[]> {
  try {
    for await (const lines of lineBatchesOf(response)) yield lines.map((line) => JSON.parse(line));
  } catch {
    throw new RequestError(0, 'The response was cut off.');
  }
}

/** Begins a read, whose records then arrive in batches. */
export async function openRead(log: string, query: Query, signal: AbortSignal) {
  const response = await gateway(`logs/${encodeURIComponent(log)}`, { ...query, as: 'jsonl' }, { signal });
  const [before, identity] = response.headers.get('bramble-after')?.split('@') ?? [];
  return { batches: batchesOf(response), start: Number(before) + 1, identity };
}

export async function read(log: string, query: Query, signal: AbortSignal): Promise<RecordPage> {
  const { batches, start, identity } = await openRead(log, query, signal);
  const records: LogRecord[] = [];
  for await (const batch of batches) records.push(...batch);
  return { records, start, identity };
}

export const periodQuery = ({ sinceMs, untilMs }: Period): Query => ({
  ...(sinceMs !== undefined && { since: new Date(Math.max(0, sinceMs)).toISOString() }),
  ...(untilMs !== undefined && { until: new Date(Math.max(0, untilMs)).toISOString() }),
});

/** Times need not be in order, so the first later record may be much later. The search therefore widens step by step. */
const SEARCH_WINDOWS_MS = [1_000, 60_000, 3_600_000, 86_400_000, 31 * 86_400_000, undefined];

/** Resolves to a record from this time or soon after it, or to undefined if all are earlier. */
export async function findByTime(
  log: string,
  sinceMs: number,
  signal: AbortSignal,
): Promise<LogRecord | undefined> {
  for (const windowMs of SEARCH_WINDOWS_MS) {
    const period = periodQuery({ sinceMs, untilMs: windowMs && sinceMs + windowMs });
    const [record] = (await read(log, { ...period, limit: 1, 'skip-gaps': 'true' }, signal)).records;
    if (record !== undefined) return record;
  }
  return undefined;
}

export async function readPage(
  log: string,
  { from, limit }: { readonly from: number; readonly limit: number },
  signal: AbortSignal,
  previous?: RecordPage,
): Promise<RecordPage> {
  // A full page changes only if the log is replaced.
  const isFull = previous?.records.length === limit;
  if (isFull && (await read(log, { from, limit: 0 }, signal)).identity === previous.identity) return previous;
  return read(log, { from, limit }, signal);
}

export async function readTail(
  log: string,
  size: number,
  signal: AbortSignal,
  previous?: RecordPage,
): Promise<RecordPage> {
  const newest = await read(log, { last: 1 }, signal);
  if (previous === undefined || previous.identity !== newest.identity)
    return read(log, { last: size }, signal);
  if (newest.records[0]?.offset === previous.records.at(-1)?.offset) return previous;
  const page = await read(log, { last: size }, signal);
  const from = previous.start + previous.records.length;
  const count = page.start - from;
  const { skipped } = previous;
  if (count <= 0) return { ...page, skipped };
  return { ...page, skipped: { from: skipped?.from ?? from, count: (skipped?.count ?? 0) + count } };
}
