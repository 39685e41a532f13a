/**
 * A running checksum of the records that a consumer has passed. In another cluster, after a restore or an import, it
 * shows whether the log of the same name has the same records.
 *
 * The history has marks at about doubling distances before the position, so that it can be verified from the oldest
 * record that a trim has left. The format is stored (docs/internals/recipes.md).
 */

import { cursorAt, type LogRecord, memoryOf, RECORD_OVERHEAD_BYTES } from '../data/log-record.ts';
import { isRefusal } from '../request/outcome.ts';
import type { Primitives } from './steps.ts';

/** The checksum of the records before `offset`, from some earlier offset on. */
type Mark = readonly [offset: number, checksum: number];
/** Oldest first. The last mark is at the position. */
export type History = readonly Mark[];

/** How much of the log is read to verify a history: at a consumer's start, and for a listing or a new history. */
export const THOROUGH_BYTES = 8 * 1_048_576;
export const BRIEF_BYTES = 65_536;
/** No verification reads further back. */
const DISTANCE_MAX = THOROUGH_BYTES / RECORD_OVERHEAD_BYTES;

/** CRC-32 as in zlib, because Python's standard library has no CRC-32C that is fast enough for whole records. */
const CRC_TABLE = Int32Array.from({ length: 256 }, (_, byte) => {
  let value = byte;
  for (let bit = 0; bit < 8; bit++) value = value & 1 ? (value >>> 1) ^ 0xedb88320 : value >>> 1;
  return value;
});

/** Continues `checksum` with a record's length in four bytes, big-endian, and its data. */
function withRecord(checksum: number, { data }: LogRecord): number {
  let crc = ~checksum;
  for (let at = -4; at < data.length; at++) {
    const byte = at < 0 ? data.length >>> (-8 * at - 8) : (data[at] as number);
    crc = (CRC_TABLE[(crc ^ byte) & 0xff] as number) ^ (crc >>> 8);
  }
  return ~crc >>> 0;
}

/** `records` are consecutive, and begin at the history's last mark. */
export function extendHistory(history: History, records: readonly LogRecord[]): History {
  const [first] = records;
  if (first === undefined) return history;
  const marks: Mark[] = history.length > 0 ? [...history] : [[first.offset, 0]];
  for (const record of records)
    marks.push([record.offset + 1, withRecord((marks.at(-1) as Mark)[1], record)]);
  const end = first.offset + records.length;
  return marks.filter(([offset], index) => {
    const distance = end - offset;
    return (
      distance <= DISTANCE_MAX &&
      (index === 0 || offset % 2 ** Math.ceil(Math.log2(Math.max(1, distance / 2))) === 0)
    );
  });
}

/** Returns no marks unless `value` is a history that ends at `offset`. Absent in data written before 0.11.0. */
export function parseHistory(value: unknown, offset: number): History {
  const isMark = (mark: unknown): boolean =>
    Array.isArray(mark) && mark.length === 2 && mark.every((item) => Number.isSafeInteger(item) && item >= 0);
  return Array.isArray(value) && value.every(isMark) && value.at(-1)?.[0] === offset ? value : [];
}

export interface LogRange {
  readonly log: string;
  readonly identity: string;
  readonly low: number;
  readonly high: number;
}

/** Returns fewer records than the range has if they exceed THOROUGH_BYTES, or if some are gone. */
async function readRange(client: Primitives, { log, identity, low, high }: LogRange): Promise<LogRecord[]> {
  const records: LogRecord[] = [];
  let bytes = 0;
  try {
    for await (const record of client.tail(log, { from: cursorAt(low, identity), limit: high - low })) {
      records.push(record);
      bytes += memoryOf(record);
      if (bytes > THOROUGH_BYTES) break;
    }
  } catch (error) {
    if (!isRefusal(error, 'trimmed-away', 'no-such-log', 'records-lost')) throw error;
  }
  return records;
}

/** Reads the end of a range, about `budgetBytes` of it, in steps that double. */
async function readEnd(client: Primitives, range: LogRange, budgetBytes: number): Promise<LogRecord[]> {
  let records: LogRecord[] = [];
  for (let high = range.high, bytes = 0; high > range.low && bytes < budgetBytes;) {
    const low = Math.max(range.low, high - Math.max(1, records.length));
    const step = await readRange(client, { ...range, low, high });
    if (step.length !== high - low) break;
    bytes = step.reduce((sum, record) => sum + memoryOf(record), bytes);
    records = [...step, ...records];
    high = low;
  }
  return records;
}

/** The history of a position that was not reached by consuming, such as one that `seek` has set. */
export async function readHistory(client: Primitives, range: LogRange): Promise<History> {
  return extendHistory([], await readEnd(client, range, BRIEF_BYTES));
}

/** False if the records at the end of the range contradict the history. */
export async function matchesHistory(
  client: Primitives,
  range: LogRange,
  history: History,
  budgetBytes: number,
): Promise<boolean> {
  const low = history.find(([offset]) => offset >= range.low)?.[0] ?? range.high;
  const records = await readEnd(client, { ...range, low }, budgetBytes);
  const first = history.find(([offset]) => offset >= range.high - records.length);
  if (first === undefined) return true;
  const checksum = records.filter(({ offset }) => offset >= first[0]).reduce(withRecord, first[1]);
  return checksum === history.at(-1)?.[1];
}
