// Reads a page of a log's records from the gateway, again only if it has changed.

import { gateway, linesOf } from '../session.ts';

export interface LogRecord {
  readonly offset: number;
  /** In RFC 3339. Absent if the record is from before cluster version 6. */
  readonly time?: string;
  readonly data: string;
  /** `base64` if the record is not UTF-8. */
  readonly encoding?: string;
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

async function read(
  log: string,
  query: Readonly<Record<string, number>>,
  signal: AbortSignal,
): Promise<RecordPage> {
  const response = await gateway(`logs/${encodeURIComponent(log)}`, { ...query, as: 'jsonl' }, { signal });
  const records: LogRecord[] = [];
  for await (const line of linesOf(response)) records.push(JSON.parse(line));
  const [before, identity] = response.headers.get('bramble-after')?.split('@') ?? [];
  return { records, start: Number(before) + 1, identity };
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
