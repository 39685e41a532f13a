/** Records with their times, as the storage, the wire and backups pass them. */

/** The disk space that a record takes besides its bytes, without a time and with one (storage/records/format.ts). */
export const INDEX_ENTRY_BYTES = 12;
export const TIMED_ENTRY_BYTES = 20;

/** Consecutive records of a log. */
export interface RecordPage {
  readonly records: readonly Uint8Array[];
  /** The times of the last records. Those before them were appended below cluster version 6, and have none. */
  readonly times: readonly number[];
}

/** Consecutive records in the form that they have on every server's disk (storage/records/format.ts). */
export interface RecordRun {
  /** The first record's offset, and the total size and the chain of all records before it. */
  readonly before: { readonly ordinal: number; readonly bytes: number; readonly chain: number };
  readonly count: number;
  /** The records' index entries, which have their boundaries, checksums and times. */
  readonly entries: Uint8Array;
  readonly data: Uint8Array;
}

/** One record of a log. */
export interface TimedRecord {
  /** The record's content. */
  readonly data: Uint8Array;
  /** In milliseconds since 1970. Undefined if the record was appended below cluster version 6. */
  readonly timeMs: number | undefined;
}

export function timeAt({ records, times }: RecordPage, index: number): number | undefined {
  const at = index - (records.length - times.length);
  return at < 0 ? undefined : times[at];
}

/** The first `count` records of a page. */
export function pageHead(page: RecordPage, count: number): RecordPage {
  const { records, times } = page;
  if (count >= records.length) return page;
  const timedCount = Math.max(0, times.length - (records.length - count));
  return { records: records.slice(0, count), times: times.slice(0, timedCount) };
}

export function timedRecords(page: RecordPage): TimedRecord[] {
  return page.records.map((data, index) => ({ data, timeMs: timeAt(page, index) }));
}
