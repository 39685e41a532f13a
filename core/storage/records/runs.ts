/**
 * Reads and verifies runs of consecutive records. Every read of a record, every check and every repair goes through
 * this file.
 *
 * A record is intact if its data, its index entry and the entry before it can be read, its time matches its checksum,
 * and its data continues the chain from the one entry to the other. The chain alone covers neither boundaries nor
 * times, so each record is verified by itself.
 */

import { crc32c } from '../../base/crc32c.ts';
import { DamagedRecordsError } from '../../base/errors.ts';
import { FILE_CHUNK_BYTES, PAGE_RECORDS_MAX, RECORD_BYTES_MAX } from '../../base/limits.ts';
import { INDEX_ENTRY_BYTES, type RecordPage, type RecordRun } from '../../base/record-page.ts';
import { type FileSource, readPart } from '../fs/damaged-files.ts';
import { DamageError } from '../interface.ts';
import {
  dataPath,
  indexBytes,
  indexOffset,
  indexPath,
  loadBase,
  type Position,
  type Segment,
  TIME_BYTES,
  type Timing,
  timeChecksum,
} from './format.ts';

export interface Ordinals {
  readonly from: number;
  readonly to: number;
}

/** The index entries of the records that follow `before`. The methods take a record's index among them. */
export class Entries {
  readonly before: Position;
  readonly count: number;
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  readonly #timing: Timing;

  constructor({ before, count, entries }: Omit<RecordRun, 'data'>, timing: Timing) {
    this.before = before;
    this.count = count;
    this.#bytes = entries;
    this.#view = new DataView(entries.buffer, entries.byteOffset, entries.length);
    this.#timing = timing;
  }

  /** The size of the entries before this record's. */
  offsetOf(index: number): number {
    const { ordinal } = this.before;
    return indexBytes(this.#timing, ordinal, ordinal + index);
  }

  #bytesBefore(index: number): number {
    return index === 0 ? this.before.bytes : bytesAt(this.#view, this.offsetOf(index - 1));
  }

  /** Where the record begins in data that begins with the first one. */
  startOf(index: number): number {
    return this.#bytesBefore(index) - this.before.bytes;
  }

  #chainBefore(index: number): number {
    return index === 0 ? this.before.chain : this.#view.getUint32(this.offsetOf(index - 1) + 8, true);
  }

  positionAt(index: number): Position {
    return {
      ordinal: this.before.ordinal + index,
      bytes: this.#bytesBefore(index),
      chain: this.#chainBefore(index),
    };
  }

  #hasTime(index: number): boolean {
    return this.before.ordinal + index >= this.#timing.from;
  }

  isTimeIntact(index: number): boolean {
    if (!this.#hasTime(index)) return true;
    const at = this.offsetOf(index) + INDEX_ENTRY_BYTES;
    const checksum = timeChecksum(this.#bytes, at, this.before.ordinal + index);
    return checksum === this.#view.getUint16(at + TIME_BYTES, true);
  }

  /** The times of those of the first `count` records that have one. */
  times(count: number): number[] {
    const times: number[] = [];
    for (let index = 0; index < count; index++) this.addTime(index, times);
    return times;
  }

  /** Appends a record's time to a list, if it has one. */
  addTime(index: number, times: number[]): void {
    if (!this.#hasTime(index)) return;
    const at = this.offsetOf(index) + INDEX_ENTRY_BYTES;
    times.push(this.#view.getUint32(at, true) + this.#view.getUint16(at + 4, true) * 0x1_0000_0000);
  }

  /**
   * Whether the index alone shows nothing wrong with the record. The chain would accept a zeroed entry before it, as
   * the start of one record that consists of all earlier ones, so the start must lie beyond those of `base`.
   */
  isPlausible(index: number, base: Position): boolean {
    const start = this.#bytesBefore(index);
    const end = this.#bytesBefore(index + 1);
    const isPlaced = start - base.bytes >= this.before.ordinal + index - base.ordinal;
    const isSized = end > start && end - start <= RECORD_BYTES_MAX && Number.isSafeInteger(end);
    return isPlaced && isSized && this.isTimeIntact(index);
  }

  continuesChain(index: number, data: Uint8Array): boolean {
    const [start, end] = [this.startOf(index), this.startOf(index + 1)];
    return (
      end <= data.length &&
      crc32c(data, this.#chainBefore(index), start, end) === this.#chainBefore(index + 1)
    );
  }

  run(count: number, data: Uint8Array): RecordRun {
    const entries = this.#bytes.subarray(0, this.offsetOf(count));
    return { before: this.before, count, entries, data: data.subarray(0, this.startOf(count)) };
  }
}

function bytesAt(view: DataView, at: number): number {
  return view.getUint32(at, true) + view.getUint32(at + 4, true) * 0x1_0000_0000;
}

/** How many of the indexes below `count` pass the test before the first that fails. */
function countLeading(count: number, test: (index: number) => boolean): number {
  let index = 0;
  while (index < count && test(index)) index++;
  return index;
}

/** The error for the `count` records from `from` on, and at least for the first. */
function damaged(cause: DamageError, from: number, count: number): DamagedRecordsError {
  return new DamagedRecordsError(cause, { from, to: from + Math.max(1, count) });
}

/** Reads the entries of as many of the records as can be read, but of at least one. Verifies nothing. */
async function readEntries(files: FileSource, segment: Segment, range: Ordinals): Promise<Entries> {
  const { from } = range;
  const count = Math.min(range.to - from, PAGE_RECORDS_MAX);
  const [path, { timing }] = [indexPath(segment), segment];
  const base = await loadBase(files, segment).catch((error: unknown) => {
    throw error instanceof DamageError ? damaged(error, from, count) : error;
  });
  if (from < base.ordinal) {
    const cause = new DamageError(`it begins with record ${base.ordinal}, not ${from}`, path, 0);
    throw damaged(cause, from, Math.min(count, base.ordinal - from));
  }
  const low = Math.max(from - 1, base.ordinal);
  const at = indexOffset(segment, base, low);
  const { bytes, gap } = await readPart(files, path, at, indexBytes(timing, low, from + count));
  const isRead = (index: number): boolean => indexBytes(timing, low, from + index + 1) <= bytes.length;
  const readCount = gap === null ? count : countLeading(count, isRead);
  if (gap !== null && readCount === 0) {
    const isInGap = (index: number) => at + indexBytes(timing, low, from + index - 1) < gap.end;
    throw damaged(gap.error, from, countLeading(count, isInGap));
  }
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const before =
    low < from ? { ordinal: from, bytes: bytesAt(view, 0), chain: view.getUint32(8, true) } : base;
  const entries = bytes.subarray(indexBytes(timing, low, from));
  return new Entries({ before, count: readCount, entries }, timing);
}

/** The error for the first of the entries, and for those that follow it while they are not intact either. */
function damagedEntries(segment: Segment, entries: Entries, isIntact: (index: number) => boolean): Error {
  const { ordinal } = entries.before;
  const at = indexOffset(segment, segment.base as Position, ordinal);
  const cause = new DamageError(`the entry of record ${ordinal} is not valid`, indexPath(segment), at);
  return damaged(
    cause,
    ordinal,
    countLeading(entries.count, (index) => !isIntact(index)),
  );
}

/**
 * Reads the first intact records of the range: at least one, and otherwise no more than fit `bytesMax` and a chunk, so
 * that no single read or checksum pass blocks the event loop for long.
 *
 * @throws DamagedRecordsError if the first record is not intact
 */
export async function readRun(
  files: FileSource,
  segment: Segment,
  range: Ordinals & { readonly bytesMax: number },
): Promise<RecordRun> {
  const { from } = range;
  const entries = await readEntries(files, segment, range);
  const base = segment.base as Position;
  const isPlausible = (index: number): boolean => entries.isPlausible(index, base);
  const bytesMax = Math.min(range.bytesMax, FILE_CHUNK_BYTES);
  const fits = (index: number): boolean => index === 0 || entries.startOf(index + 1) <= bytesMax;
  const count = countLeading(entries.count, (index) => fits(index) && isPlausible(index));
  if (count === 0) throw damagedEntries(segment, entries, isPlausible);
  const [path, at] = [dataPath(segment), entries.before.bytes - base.bytes];
  const { bytes: data, gap } = await readPart(files, path, at, entries.startOf(count));
  const intactCount = countLeading(count, (index) => entries.continuesChain(index, data));
  if (intactCount > 0) return entries.run(intactCount, data);
  const isDamaged = (index: number): boolean =>
    !entries.continuesChain(index, data) && at + entries.startOf(index) < (gap?.end ?? Infinity);
  const mismatch = new DamageError(`record ${from} does not match its checksum`, path, at);
  const cause = gap !== null && data.length < entries.startOf(1) ? gap.error : mismatch;
  throw damaged(cause, from, countLeading(count, isDamaged));
}

/**
 * Like `readRun`, but verifies and returns only the records at `ordinals`, which ascend from the start of the range.
 * `bytesMax` includes the records between them.
 */
export async function readScattered(
  files: FileSource,
  segment: Segment,
  range: Ordinals & { readonly bytesMax: number },
  ordinals: readonly number[],
): Promise<RecordPage> {
  const entries = await readEntries(files, segment, range);
  const base = segment.base as Position;
  const bytesMax = Math.min(range.bytesMax, FILE_CHUNK_BYTES);
  const indexAt = (at: number): number => (ordinals[at] as number) - range.from;
  let end = 0;
  const count = countLeading(ordinals.length, (at) => {
    const index = indexAt(at);
    if (index >= entries.count || !entries.isPlausible(index, base) || entries.startOf(index) < end)
      return false;
    if (at > 0 && entries.startOf(index + 1) > bytesMax) return false;
    end = entries.startOf(index + 1);
    return true;
  });
  const [records, times]: [Uint8Array[], number[]] = [[], []];
  const data =
    count === 0
      ? null
      : (await readPart(files, dataPath(segment), entries.before.bytes - base.bytes, end)).bytes;
  for (let at = 0; at < count && data !== null && entries.continuesChain(indexAt(at), data); at++) {
    records.push(data.subarray(entries.startOf(indexAt(at)), entries.startOf(indexAt(at) + 1)));
    entries.addTime(indexAt(at), times);
  }
  if (records.length > 0) return { records, times };
  // This names the damage.
  return pageOfRun(await readRun(files, segment, { ...range, to: range.from + 1 }), segment.timing);
}

/**
 * Reads the times of the first records of the range, without their data: at least one.
 *
 * @throws DamagedRecordsError if the first time is not intact
 */
export async function readRunTimes(files: FileSource, segment: Segment, range: Ordinals): Promise<number[]> {
  const entries = await readEntries(files, segment, range);
  const isIntact = (index: number): boolean => entries.isTimeIntact(index);
  const count = countLeading(entries.count, isIntact);
  if (count === 0) throw damagedEntries(segment, entries, isIntact);
  return entries.times(count);
}

/** Verifies a run that comes from elsewhere, for a segment that begins at `base`. */
export function isIntactRun(run: RecordRun, timing: Timing, base: Position): boolean {
  const entries = new Entries(run, timing);
  const { count, data } = run;
  if (count === 0 || entries.offsetOf(count) !== run.entries.length) return false;
  const isIntact = (index: number) => entries.isPlausible(index, base) && entries.continuesChain(index, data);
  return countLeading(count, isIntact) === count && entries.startOf(count) === data.length;
}

export function endOfRun(run: RecordRun, timing: Timing): Position {
  return new Entries(run, timing).positionAt(run.count);
}

export function pageOfRun(run: RecordRun, timing: Timing): RecordPage {
  const entries = new Entries(run, timing);
  const records = new Array<Uint8Array>(run.count);
  for (let index = 0, start = 0; index < run.count; index++) {
    const end = entries.startOf(index + 1);
    records[index] = run.data.subarray(start, end);
    start = end;
  }
  return { records, times: entries.times(run.count) };
}
