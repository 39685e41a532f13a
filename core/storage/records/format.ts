/**
 * The on-disk format of a log: a sequence of segments, each a data file and an index. Numbers are little-endian.
 *
 *   store/<log id>-<generation>.data           the first segment: the records' bytes and nothing else
 *   store/<log id>-<generation>.index          a header of 64 bytes: magic "brmblidx" | version u32 | zero u32 |
 *                                              log id u64 | generation u64 | ordinal of the first record u64 | bytes
 *                                              of all records before it u64 | chain before it u32 | CRC-32C of the
 *                                              header so far u32 | zeros
 *                                              then 12 bytes for each record: bytes of all records up to and
 *                                              including it u64 | chain u32
 *                                              and 8 more for a record with a time: milliseconds since 1970 u48 | the
 *                                              low half of their CRC-32C, which continues from the ordinal, u16
 *   store/<log id>-<generation>-<first>.data   a later segment, named by the ordinal of its first record; it ends
 *   store/<log id>-<generation>-<first>.index  where the next one begins
 *   files/<name>                               a hard link to the data file of the last segment
 *
 * `chain` is the CRC-32C over all records since the log was created. `generation` changes when all of a log's files are
 * replaced, by a rewrite or a received snapshot, so that the old files stay valid until the next manifest is durable.
 *
 * Records have a time from cluster version 6. An index that was begun earlier continues with the longer entries, so a
 * raise converts nothing. The manifest gives the first record with a time. If it comes later, the replay finds it.
 *
 * Records are appended to the last segment. A trim moves the log's start, and segments below the start are deleted. A
 * log has one segment unless a full disk has split it, or a damaged header has made the rest of a segment unusable.
 * Release 0.9.0 also wrote logs with retention in segments.
 * reclaimer.ts decides when a log is rewritten or split.
 *
 * The files are written after the write-ahead log (WAL) and are synced in full only for a snapshot. The snapshot's
 * manifest gives each log's generation, start, count, bytes and chain. Recovery finds the segments by their names: a
 * segment exists if its index does. The manifest's segments are those that hold records [start, count); for an empty
 * log, the last one that begins at or before `count`. They stay until the next manifest is durable.
 *
 * States that a crash can leave:
 * - The manifest's segments hold its records, with matching checksums. Anything else is damage (repair.ts).
 * - Beyond the manifest's count, the last segment may hold anything. That part is truncated, or compared with the records
 *   that the WAL replays. A segment that begins at the count may even lack its header, and is then recreated.
 * - A segment may extend into the next one, if a split was interrupted. The next one wins; the overlap is truncated.
 * - All other files in store/ are leftovers, whole or torn: segments below the start or beyond the count, other
 *   generations, deleted logs, temporary files. They are removed before the next manifest is written.
 * - Names in files/ may be missing or outdated, and are repaired.
 */

import { type Decoded, decode, equalBytes, utf8, Writer } from '../../base/bytes.ts';
import { crc32c } from '../../base/crc32c.ts';
import { FILE_CHUNK_BYTES, RECORDS_SYNC_BYTES } from '../../base/limits.ts';
import { INDEX_ENTRY_BYTES, TIMED_ENTRY_BYTES } from '../../base/record-page.ts';
import { type FileSource, readExactly, readPart } from '../fs/damaged-files.ts';
import { type FileSystem, isMissing, type OpenFile, writeAtomically } from '../fs/file-system.ts';
import type { HandleCache } from '../fs/handle-cache.ts';
import { DamageError } from '../interface.ts';

export const STORE_DIRECTORY = 'store';
export const FILES_DIRECTORY = 'files';
const MAGIC = utf8('brmblidx');
const VERSION = 1;
export const HEADER_BYTES = 64;
const HEADER_CHECKSUMMED_BYTES = 52;
export const TIME_BYTES = 6;

/**
 * A position in a log: the offset `ordinal`, with the total size and the running checksum (chain) of all records before
 * it.
 */
export interface Position {
  readonly ordinal: number;
  readonly bytes: number;
  readonly chain: number;
}

/** How far a log's index entries and its bytes reach. During a copy, the two need not end at the same record. */
export type Offsets = Omit<Position, 'chain'>;

export const ORIGIN: Position = { ordinal: 0, bytes: 0, chain: 0 };

/**
 * Which index entries of a log have a time. The log and all its segments share this object. It changes once, to the
 * log's end, so no existing entry moves.
 */
export interface Timing {
  /** The ordinal of the first record with a time; Infinity until there is one. */
  from: number;
}

/** The size of the index entries of records [from, to). */
export function indexBytes(timing: Timing, from: number, to: number): number {
  const timedCount = Math.max(0, to - timing.from) - Math.max(0, from - timing.from);
  return (to - from) * INDEX_ENTRY_BYTES + timedCount * (TIMED_ENTRY_BYTES - INDEX_ENTRY_BYTES);
}

/** The disk space that a log's records between two positions take, including their index entries. */
export function diskBytes({ timing }: Pick<Segment, 'timing'>, from: Offsets, to: Offsets): number {
  return to.bytes - from.bytes + indexBytes(timing, from.ordinal, to.ordinal);
}

export interface SegmentName {
  readonly id: number;
  readonly generation: number;
  /** The ordinal of the first record. 0 for a log's first segment, even if its header gives a later start. */
  readonly first: number;
}

export interface Segment extends SegmentName {
  readonly timing: Timing;
  /** Where the segment begins. Null until its header is read. */
  base: Position | null;
  /** False until the files are created. */
  exists: boolean;
  /** True if the files date from before the last restart, and so may hold bytes beyond the known end of the segment. */
  isInherited: boolean;
  isSynced: boolean;
  /** Bytes of records written since the last sync of the data file. */
  unsyncedBytes: number;
}

/** A segment whose files are still to be created. */
export function newSegment(
  { id, generation, first }: SegmentName,
  timing: Timing,
  base: Position | null,
): Segment {
  return {
    id,
    generation,
    first,
    timing,
    base,
    exists: false,
    isInherited: false,
    isSynced: false,
    unsyncedBytes: 0,
  };
}

function stem({ id, generation, first }: SegmentName): string {
  return first === 0 ? `${id}-${generation}` : `${id}-${generation}-${first}`;
}

export function dataPath(segment: SegmentName): string {
  return `${STORE_DIRECTORY}/${stem(segment)}.data`;
}

export function indexPath(segment: SegmentName): string {
  return `${STORE_DIRECTORY}/${stem(segment)}.index`;
}

/** Parses the name of an index file in the store. Returns null for any other name. */
export function parseIndexName(name: string): SegmentName | null {
  const match = /^([1-9][0-9]*)-([1-9][0-9]*)(?:-([1-9][0-9]*))?\.index$/.exec(name);
  return match && { id: Number(match[1]), generation: Number(match[2]), first: Number(match[3] ?? 0) };
}

export function indexOffset({ timing }: Segment, base: Position, ordinal: number): number {
  return HEADER_BYTES + indexBytes(timing, base.ordinal, ordinal);
}

export function encodeHeader({ id, generation }: SegmentName, base: Position): Uint8Array {
  const writer = new Writer().raw(MAGIC).u32(VERSION).u32(0).u64(id).u64(generation);
  const checksummed = writer.u64(base.ordinal).u64(base.bytes).u32(base.chain).finish();
  const rest = new Uint8Array(HEADER_BYTES - HEADER_CHECKSUMMED_BYTES - 4);
  return new Writer().raw(checksummed).u32(crc32c(checksummed)).raw(rest).finish();
}

function decodeHeader(bytes: Uint8Array, segment: SegmentName): Decoded<Position> {
  return decode(bytes, (reader) => {
    if (!equalBytes(reader.raw(MAGIC.length), MAGIC)) reader.fail('not an index of records');
    const [version, , id, generation] = [reader.u32(), reader.u32(), reader.u64(), reader.u64()];
    const base = { ordinal: reader.u64(), bytes: reader.u64(), chain: reader.u32() };
    if (crc32c(bytes, 0, 0, HEADER_CHECKSUMMED_BYTES) !== reader.u32()) {
      reader.fail('the header does not match its checksum');
    }
    if (version !== VERSION) reader.fail(`format version ${version} is not supported by this release`);
    const headerStem = stem({ id, generation, first: segment.first === 0 ? 0 : base.ordinal });
    if (headerStem !== stem(segment)) reader.fail(`it is the index of segment ${headerStem}`);
    reader.raw(reader.remaining);
    return base;
  });
}

/** Whether the header is valid as it is stored. */
export async function hasValidHeader(files: FileSource, segment: SegmentName): Promise<boolean> {
  const { bytes, gap } = await readPart(files, indexPath(segment), 0, HEADER_BYTES);
  return gap === null && decodeHeader(bytes, segment).ok;
}

/**
 * Corrects one flipped bit, since no record of a trimmed log can be found without the header. That is unambiguous,
 * because two headers with valid checksums differ in at least six bits.
 */
function correctedHeader(bytes: Uint8Array): Uint8Array {
  const isValid = (header: Uint8Array): boolean =>
    crc32c(header, 0, 0, HEADER_CHECKSUMMED_BYTES) ===
    new DataView(header.buffer, header.byteOffset).getUint32(HEADER_CHECKSUMMED_BYTES, true);
  if (isValid(bytes)) return bytes;
  for (const [at, byte] of bytes.entries()) {
    for (let bit = 0; bit < 8; bit++) {
      const corrected = bytes.with(at, byte ^ (1 << bit));
      if (isValid(corrected)) return corrected;
    }
  }
  return bytes;
}

/** Returns where the segment begins, as its header says. Throws a DamageError if the header is beyond correction. */
export async function readHeader(files: FileSource, segment: SegmentName): Promise<Position> {
  const path = indexPath(segment);
  const bytes = await readExactly(files, path, 0, HEADER_BYTES);
  const decoded = decodeHeader(correctedHeader(bytes), segment);
  if (!decoded.ok) throw new DamageError(decoded.problem, path, 0);
  return decoded.value;
}

export async function loadBase(files: FileSource, segment: Segment): Promise<Position> {
  segment.base ??= await readHeader(files, segment);
  return segment.base;
}

/**
 * Creates the segment's files, or empties them. Files from before the last restart keep their contents if the header
 * matches.
 */
export async function createSegment(handles: HandleCache, segment: Segment): Promise<void> {
  const header = encodeHeader(segment, await loadBase(handles, segment));
  if (segment.isInherited) {
    try {
      await handles.use(dataPath(segment), async () => {});
      segment.isInherited = (await compare(handles, indexPath(segment), header, 0)).isEqual;
    } catch (error) {
      if (!isMissing(error)) throw error;
      segment.isInherited = false;
    }
  }
  if (!segment.isInherited) {
    await handles.create(dataPath(segment), async () => {});
    await handles.create(indexPath(segment), (index) => index.write(header, 0));
  }
  segment.exists = true;
}

/** The checksum of the time at `at`. It depends on the ordinal, so that an entry in the wrong place fails too. */
export function timeChecksum(bytes: Uint8Array, at: number, ordinal: number): number {
  return crc32c(bytes, ordinal % 0x4000_0000, at, at + TIME_BYTES) & 0xffff;
}

/** A record that is not in the files yet, and the position after it. */
export interface PendingRecord extends Position {
  readonly data: Uint8Array;
  readonly timeMs: number | undefined;
}

/**
 * Writes consecutive records at `from`. They are durable only after `syncSegment`. `writer` must be empty, and the
 * caller must not use it until this returns.
 */
export async function writeRecords(
  handles: HandleCache,
  segment: Segment,
  write: { readonly batch: readonly PendingRecord[]; readonly from: Position; readonly writer: Writer },
): Promise<void> {
  const { batch, from, writer } = write;
  if (batch.length === 0) return;
  const base = await loadBase(handles, segment);
  const [dataAt, indexAt] = [from.bytes - base.bytes, indexOffset(segment, base, from.ordinal)];
  const entries = encodeIndexEntries(
    batch,
    indexBytes(segment.timing, from.ordinal, from.ordinal + batch.length),
  );
  segment.isSynced = false;
  for (const { data } of batch) writer.raw(data);
  const { size } = writer;
  await writer.lend(async (data) => {
    if (segment.isInherited) {
      // A WAL replay usually finds its records already written. Skipping the write reduces SD card wear.
      const index = await compare(handles, indexPath(segment), entries, indexAt);
      const records = await compare(handles, dataPath(segment), data, dataAt);
      segment.isInherited = index.hasMore || records.hasMore;
      if (index.isEqual && records.isEqual) return;
      if (segment.isInherited) await truncate(handles, segment, from);
    }
    await handles.use(dataPath(segment), (file) => file.write(data, dataAt));
    await handles.use(indexPath(segment), (file) => file.write(entries, indexAt));
  });
  segment.unsyncedBytes += size;
}

async function compare(
  handles: HandleCache,
  path: string,
  bytes: Uint8Array,
  at: number,
): Promise<{ readonly isEqual: boolean; readonly hasMore: boolean }> {
  const { bytes: found, gap } = await readPart(handles, path, at, bytes.length + 1);
  // Only a file that is cut off has nothing beyond the gap.
  const hasMore = gap?.end !== Number.POSITIVE_INFINITY;
  return { isEqual: equalBytes(found.subarray(0, bytes.length), bytes), hasMore };
}

/** The segment's data file and index, each with its size if the segment ends at `end`. */
export async function fileSizesAt(
  handles: HandleCache,
  segment: Segment,
  end: Offsets,
): Promise<[string, number][]> {
  const base = await loadBase(handles, segment);
  return [
    [dataPath(segment), end.bytes - base.bytes],
    [indexPath(segment), indexOffset(segment, base, end.ordinal)],
  ];
}

async function truncate(handles: HandleCache, segment: Segment, end: Position): Promise<void> {
  for (const [path, size] of await fileSizesAt(handles, segment, end)) {
    await handles.use(path, (file) => file.truncate(size));
  }
  segment.isInherited = false;
}

export interface Files {
  readonly fileSystem: FileSystem;
  readonly handles: HandleCache;
}

/** Truncates the segment's files at `end`. */
export async function truncateSegment(
  { fileSystem, handles }: Files,
  segment: Segment,
  end: Position,
): Promise<void> {
  for (const [path, size] of await fileSizesAt(handles, segment, end)) {
    const isLonger = ((await fileSystem.status(path))?.size ?? 0) > size;
    if (isLonger) await handles.use(path, (file) => file.truncate(size));
  }
  if (segment.exists) segment.isInherited = false;
}

/**
 * Creates `piece` from the records that `source` has between the piece's base and `end`. The creation is atomic and
 * durable, because the index is renamed into place last.
 */
export async function copySegment(
  { fileSystem, handles }: Files,
  { source, piece, end }: { readonly source: Segment; readonly piece: Segment; readonly end: Position },
): Promise<void> {
  const [base, from] = [await loadBase(handles, source), await loadBase(handles, piece)];
  const copy = async (path: string, range: readonly [number, number], target: OpenFile, offset: number) => {
    for (let at = range[0]; at < range[1]; at += FILE_CHUNK_BYTES) {
      const bytes = await readExactly(handles, path, at, Math.min(FILE_CHUNK_BYTES, range[1] - at));
      await target.write(bytes, offset + at - range[0]);
      // A commit may have to wait for a sync, so no sync covers more than one chunk.
      await target.sync();
    }
  };
  await handles.create(dataPath(piece), (file) =>
    copy(dataPath(source), [from.bytes - base.bytes, end.bytes - base.bytes], file, 0),
  );
  await fileSystem.syncDirectory(STORE_DIRECTORY);
  await writeAtomically(
    fileSystem,
    { directory: STORE_DIRECTORY, name: `${stem(piece)}.index` },
    async (file) => {
      await file.write(encodeHeader(piece, from), 0);
      const range = [
        indexOffset(source, base, from.ordinal),
        indexOffset(source, base, end.ordinal),
      ] as const;
      await copy(indexPath(source), range, file, HEADER_BYTES);
    },
  );
  piece.exists = true;
}

/** Copies at most one chunk each of the data and the index between `from` and `end`. Returns how far it got. */
export async function copyRecords(
  handles: HandleCache,
  copy: { readonly source: Segment; readonly target: Segment; readonly from: Offsets; readonly end: Offsets },
): Promise<Offsets> {
  const { source, target, from, end } = copy;
  const bytes = Math.min(end.bytes - from.bytes, FILE_CHUNK_BYTES);
  const count = Math.min(end.ordinal - from.ordinal, Math.floor(FILE_CHUNK_BYTES / TIMED_ENTRY_BYTES));
  const [sources, targets] = [
    await fileSizesAt(handles, source, from),
    await fileSizesAt(handles, target, from),
  ];
  for (const [at, size] of [bytes, indexBytes(source.timing, from.ordinal, from.ordinal + count)].entries()) {
    if (size <= 0) continue;
    const chunk = await readExactly(handles, ...(sources[at] as [string, number]), size);
    const [path, offset] = targets[at] as [string, number];
    await handles.use(path, (file) => file.write(chunk, offset));
  }
  target.unsyncedBytes += bytes;
  return { ordinal: from.ordinal + count, bytes: from.bytes + bytes };
}

/**
 * Syncs the records once RECORDS_SYNC_BYTES of them are unsynced. This is not part of `writeRecords`, because that is
 * retried on a full disk. A failed sync must not be retried: the kernel has dropped the data, and the next sync would
 * succeed without it.
 */
export async function syncIfDue(handles: HandleCache, segment: Segment): Promise<void> {
  if (segment.unsyncedBytes < RECORDS_SYNC_BYTES) return;
  segment.unsyncedBytes = 0;
  await handles.use(dataPath(segment), (file) => file.sync());
}

export async function syncSegment(handles: HandleCache, segment: Segment): Promise<void> {
  if (segment.isSynced) return;
  segment.isSynced = true;
  segment.unsyncedBytes = 0;
  for (const path of [dataPath(segment), indexPath(segment)]) await handles.use(path, (file) => file.sync());
}

/**
 * Removes a file in store/ if it exists. No read may be in flight. Skips directories, which only an operator can have
 * created.
 */
export async function removeFile({ fileSystem, handles }: Files, path: string): Promise<void> {
  handles.forget(path);
  const status = await fileSystem.status(path);
  if (status !== null && status.type !== 'directory') await fileSystem.remove(path);
}

function putPosition(view: DataView, at: number, { bytes, chain }: Position): void {
  view.setUint32(at, bytes % 0x1_0000_0000, true);
  view.setUint32(at + 4, Math.floor(bytes / 0x1_0000_0000), true);
  view.setUint32(at + 8, chain, true);
}

/** The index entry of the record that ends at this position, without its time. */
export function encodePosition(position: Position): Uint8Array {
  const bytes = new Uint8Array(INDEX_ENTRY_BYTES);
  putPosition(new DataView(bytes.buffer), 0, position);
  return bytes;
}

function encodeIndexEntries(records: readonly PendingRecord[], size: number): Uint8Array {
  const bytes = new Uint8Array(size);
  const view = new DataView(bytes.buffer);
  let at = 0;
  for (const record of records) {
    putPosition(view, at, record);
    at += INDEX_ENTRY_BYTES;
    if (record.timeMs === undefined) continue;
    view.setUint32(at, record.timeMs % 0x1_0000_0000, true);
    view.setUint16(at + 4, Math.floor(record.timeMs / 0x1_0000_0000), true);
    view.setUint16(at + TIME_BYTES, timeChecksum(bytes, at, record.ordinal - 1), true);
    at += TIMED_ENTRY_BYTES - INDEX_ENTRY_BYTES;
  }
  return bytes;
}
