/**
 * The files of one generation of a log. All numbers are little-endian.
 *
 *   store/<log id>-<generation>.data    the records' bytes, one record after the other, and nothing else
 *   store/<log id>-<generation>.index   a header of 64 bytes: magic "brmblidx" | version u32 | zero u32 | log id u64 |
 *                                       generation u64 | base (the first record's ordinal) u64 | bytes of all records
 *                                       before it u64 | chain before it u32 | CRC-32C of the header so far u32 | zeros
 *                                       then for each record 12 bytes: end (bytes of all records up to and including
 *                                       it) u64 | chain u32
 *   files/<name>                        a hard link to the data file of the log's present generation
 *
 * `chain` is the CRC-32C over all records since the log was created. A trim begins a new generation.
 *
 * The files are written later than the write-ahead log and synced in full only for a snapshot. The snapshot's manifest
 * says which generation it means, how many records that has, and their end and chain.
 *
 * Every state that a crash can leave:
 * - Up to the manifest's end, everything is there and matches. Anything else is damage.
 * - Beyond the manifest's end, the files may be in any state. That part is cut off, because the entries of the
 *   write-ahead log are applied again.
 * - Files of generations and logs that the manifest does not name are removed.
 * - Names in files/ are put right from the manifest.
 *
 * With many logs all of this would take a start long. Then it happens later, as leftover-files.ts says.
 */

import { assert } from '../base/assert.ts';
import { decode, equalBytes, utf8, Writer } from '../base/bytes.ts';
import { crc32c } from '../base/crc32c.ts';
import { FILE_CHUNK_BYTES, RECORDS_SYNC_BYTES } from '../base/limits.ts';
import { type FileSystem, isMissing } from './file-system.ts';
import type { HandleCache } from './handle-cache.ts';
import { DamageError } from './interface.ts';

export const STORE_DIRECTORY = 'store';
export const FILES_DIRECTORY = 'files';
const MAGIC = utf8('brmblidx');
const VERSION = 1;
const HEADER_BYTES = 64;
const HEADER_CHECKED_BYTES = 52;
const INDEX_ENTRY_BYTES = 12;
/** How many index entries are read at once. */
const INDEX_CHUNK = 4_096;

export interface RecordFile {
  readonly id: number;
  readonly generation: number;
  /** The first record's ordinal. */
  readonly base: number;
  /** Bytes of all records before the first one in this file. */
  readonly byteBase: number;
  readonly chainBase: number;
  /** Bytes of the records in this file. */
  bytes: number;
  /** True if a file was written since its last sync. */
  unsynced: boolean;
  /** Bytes of records written since the last sync of the data file. */
  unsyncedBytes: number;
  /** How many reads are under way. The files are not removed before these are done. */
  readers: number;
  /**
   * True if an earlier process may have written more into the files than this one knows of: the very records that the
   * write-ahead log brings again, or the rests of a crash.
   */
  inherited: boolean;
}

export function dataPath(file: { readonly id: number; readonly generation: number }): string {
  return `${STORE_DIRECTORY}/${file.id}-${file.generation}.data`;
}

export function indexPath(file: { readonly id: number; readonly generation: number }): string {
  return `${STORE_DIRECTORY}/${file.id}-${file.generation}.index`;
}

export function indexOffset(file: RecordFile, ordinal: number): number {
  return HEADER_BYTES + (ordinal - file.base) * INDEX_ENTRY_BYTES;
}

export type Shape = Pick<RecordFile, 'id' | 'generation' | 'base' | 'byteBase' | 'chainBase'>;

function encodeHeader(shape: Shape): Uint8Array {
  const checked = new Writer()
    .raw(MAGIC)
    .u32(VERSION)
    .u32(0)
    .u64(shape.id)
    .u64(shape.generation)
    .u64(shape.base)
    .u64(shape.byteBase)
    .u32(shape.chainBase)
    .finish();
  assert(checked.length === HEADER_CHECKED_BYTES, () => `index header of ${checked.length} bytes`);
  const rest = new Uint8Array(HEADER_BYTES - HEADER_CHECKED_BYTES - 4);
  return new Writer().raw(checked).u32(crc32c(checked)).raw(rest).finish();
}

/**
 * Creates both files; the index gets its header, the data file stays empty. Replaces any files with these names: no log
 * uses them.
 */
export async function createRecordFile(handles: HandleCache, shape: Shape): Promise<RecordFile> {
  await handles.create(dataPath(shape), async () => {});
  await handles.create(indexPath(shape), (index) => index.write(encodeHeader(shape), 0));
  return { ...shape, bytes: 0, unsynced: true, unsyncedBytes: 0, readers: 0, inherited: false };
}

/** Whether both files are there and the index has the header that `createRecordFile` would write. */
export async function hasRecordFile(handles: HandleCache, shape: Shape): Promise<boolean> {
  const header = new Uint8Array(HEADER_BYTES);
  try {
    await handles.use(dataPath(shape), async () => {});
    const size = await handles.use(indexPath(shape), (index) => index.read(header, 0));
    // The header ends with zeros, as the fresh buffer does. So the comparison below would accept a torn header.
    if (size < HEADER_BYTES) return false;
  } catch (error) {
    if (isMissing(error)) return false;
    throw error;
  }
  return equalBytes(header, encodeHeader(shape));
}

/** Files that a durable manifest names. */
export function fileFrom(shape: Shape): RecordFile {
  return { ...shape, bytes: 0, unsynced: false, unsyncedBytes: 0, readers: 0, inherited: false };
}

/** Opens a generation that a manifest names. Throws a DamageError if a file is missing or its header is not valid. */
export async function openRecordFile(
  handles: HandleCache,
  name: { readonly id: number; readonly generation: number },
): Promise<RecordFile> {
  const path = indexPath(name);
  const bytes = new Uint8Array(HEADER_BYTES);
  const size = await whole(path, () => handles.use(path, (file) => file.read(bytes, 0)));
  if (size < HEADER_BYTES) throw new DamageError('the header is cut off', path, size);
  const decoded = decode(bytes, (reader) => {
    if (!equalBytes(reader.raw(MAGIC.length), MAGIC)) reader.fail('not an index of records');
    const version = reader.u32();
    reader.u32();
    const shape = {
      id: reader.u64(),
      generation: reader.u64(),
      base: reader.u64(),
      byteBase: reader.u64(),
      chainBase: reader.u32(),
    };
    if (crc32c(bytes, 0, 0, HEADER_CHECKED_BYTES) !== reader.u32()) {
      reader.fail('the header does not match its checksum');
    }
    if (version !== VERSION) reader.fail(`format version ${version} is not known to this program`);
    if (shape.id !== name.id || shape.generation !== name.generation) {
      reader.fail(`it is of log ${shape.id}, generation ${shape.generation}, under another's name`);
    }
    reader.raw(reader.remaining);
    return shape;
  });
  if (!decoded.ok) throw new DamageError(decoded.problem, path, 0);
  return fileFrom(decoded.value);
}

/** Runs `read`. The manifest names the file, so a missing file is damage. */
async function whole<T>(path: string, read: () => Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (error) {
    if (isMissing(error)) throw new DamageError('it is missing', path, 0);
    throw error;
  }
}

/**
 * The first element of each list belongs to the record before `from`, or to the base if there is none. The others
 * belong to the records [from, to).
 */
interface IndexPart {
  readonly ends: number[];
  readonly chains: number[];
}

export async function readIndex(
  handles: HandleCache,
  file: RecordFile,
  range: { readonly from: number; readonly to: number },
): Promise<IndexPart> {
  const { from, to } = range;
  assert(from >= file.base && to >= from, () => `records [${from}, ${to}) of an index from ${file.base}`);
  const low = from > file.base ? from - 1 : from;
  const ends: number[] = low < from ? [] : [file.byteBase];
  const chains: number[] = low < from ? [] : [file.chainBase];
  const path = indexPath(file);
  const bytes = new Uint8Array((to - low) * INDEX_ENTRY_BYTES);
  const position = indexOffset(file, low);
  const size = await whole(path, () => handles.use(path, (handle) => handle.read(bytes, position)));
  if (size < bytes.length) throw new DamageError('it is cut off', path, position + size);
  const view = new DataView(bytes.buffer);
  for (let at = 0; at < bytes.length; at += INDEX_ENTRY_BYTES) {
    const end = view.getUint32(at, true) + view.getUint32(at + 4, true) * 0x1_0000_0000;
    const before = ends.at(-1) ?? file.byteBase;
    const isFirst = ends.length === 0;
    if (!Number.isSafeInteger(end) || (isFirst ? end < before : end <= before)) {
      throw new DamageError(`a record ends at byte ${end}, the one before at ${before}`, path, position + at);
    }
    ends.push(end);
    chains.push(view.getUint32(at + 8, true));
  }
  return { ends, chains };
}

/**
 * Reads records [from, to) from the disk and compares them with their chain. Returns as many as fit `bytesMax`, but at
 * least one. Throws a DamageError if a record does not match.
 */
export async function readRecordRange(
  handles: HandleCache,
  file: RecordFile,
  range: { readonly from: number; readonly to: number; readonly bytesMax: number },
): Promise<Uint8Array[]> {
  const records: Uint8Array[] = [];
  let room = range.bytesMax;
  let from = range.from;
  while (from < range.to) {
    const index = await readIndex(handles, file, { from, to: Math.min(range.to, from + INDEX_CHUNK) });
    const start = index.ends[0] as number;
    const available = index.ends.length - 1;
    let count = 0;
    // Works in steps, so that no single read and no single run of checksums takes long.
    const step = Math.min(room, FILE_CHUNK_BYTES);
    while (count < available && (index.ends[count + 1] as number) - start <= step) count += 1;
    if (count === 0) {
      // A record larger than a step is read alone. If it is also larger than the room that is left, it is read only as
      // the first record.
      if (records.length > 0 && (index.ends[1] as number) - start > room) break;
      count = 1;
    }
    const end = index.ends[count] as number;
    const bytes = await readData(handles, file, { start, end });
    let chain = index.chains[0] as number;
    for (let position = 0; position < count; position++) {
      const low = (index.ends[position] as number) - start;
      const record = bytes.subarray(low, (index.ends[position + 1] as number) - start);
      chain = crc32c(record, chain);
      if (chain !== index.chains[position + 1]) {
        throw new DamageError(
          `record ${from + position} does not match its checksum`,
          dataPath(file),
          start - file.byteBase + low,
        );
      }
      records.push(record);
    }
    room -= end - start;
    from += count;
    if (room <= 0) break;
  }
  return records;
}

/** Reads bytes [start, end), counted over all records ever appended to the log. */
async function readData(
  handles: HandleCache,
  file: RecordFile,
  range: { readonly start: number; readonly end: number },
): Promise<Uint8Array> {
  const path = dataPath(file);
  const position = range.start - file.byteBase;
  const wanted = range.end - range.start;
  return whole(path, () =>
    handles.use(path, async (handle) => {
      // A damaged index may name any size. So before it allocates a large buffer, this checks that the last byte
      // exists.
      if (wanted > FILE_CHUNK_BYTES && (await handle.read(new Uint8Array(1), position + wanted - 1)) === 0) {
        throw new DamageError(`it ends before byte ${position + wanted}`, path, position);
      }
      const bytes = new Uint8Array(wanted);
      const size = await handle.read(bytes, position);
      if (size < wanted) throw new DamageError('it is cut off', path, position + size);
      return bytes;
    }),
  );
}

/** A record that is not yet in the files. */
export interface PendingRecord {
  readonly data: Uint8Array;
  /** Bytes of all records up to and including this one. */
  readonly end: number;
  readonly chain: number;
}

/**
 * Writes consecutive records, of which the first has the ordinal `ordinal`. They are durable only after
 * `syncRecordFile`. `writer` must be empty, and the caller must not use it until this returns.
 */
export async function writeRecords(
  handles: HandleCache,
  file: RecordFile,
  write: { readonly batch: readonly PendingRecord[]; readonly ordinal: number; readonly writer: Writer },
): Promise<void> {
  const { batch, writer } = write;
  const first = batch[0];
  if (first === undefined) return;
  const position = first.end - first.data.length - file.byteBase;
  const entries = encodeIndexEntries(batch);
  const at = indexOffset(file, write.ordinal);
  file.unsynced = true;
  for (const { data } of batch) writer.raw(data);
  const { size } = writer;
  await writer.lend(async (data) => {
    if (file.inherited && (await hasWritten(handles, file, { data, position, entries, at }))) return;
    await handles.use(dataPath(file), (handle) => handle.write(data, position));
    await handles.use(indexPath(file), (handle) => handle.write(entries, at));
  });
  file.bytes += size;
  file.unsyncedBytes += size;
}

/**
 * Whether an earlier process has written these very bytes. If it has not, whatever it left from there on is cut off, so
 * that the files end where the records do.
 */
async function hasWritten(
  handles: HandleCache,
  file: RecordFile,
  write: {
    readonly data: Uint8Array;
    readonly position: number;
    readonly entries: Uint8Array;
    readonly at: number;
  },
): Promise<boolean> {
  const index = await compareWritten(handles, indexPath(file), { bytes: write.entries, position: write.at });
  const data = await compareWritten(handles, dataPath(file), { bytes: write.data, position: write.position });
  file.inherited = index.hasMore || data.hasMore;
  if (index.isEqual && data.isEqual) return true;
  if (file.inherited || index.size + data.size > 0) {
    await cutRecordFile(handles, file, { position: write.position, at: write.at });
  }
  return false;
}

async function compareWritten(
  handles: HandleCache,
  path: string,
  { bytes, position }: { readonly bytes: Uint8Array; readonly position: number },
): Promise<{ readonly isEqual: boolean; readonly hasMore: boolean; readonly size: number }> {
  const found = new Uint8Array(bytes.length + 1);
  const size = await handles.use(path, (handle) => handle.read(found, position));
  const isEqual = size >= bytes.length && equalBytes(found.subarray(0, bytes.length), bytes);
  return { isEqual, hasMore: size > bytes.length, size };
}

/** Cuts off what the data file has from `position` on, and the index from `at` on. */
export async function cutRecordFile(
  handles: HandleCache,
  file: RecordFile,
  end: { readonly position: number; readonly at: number },
): Promise<void> {
  await handles.use(dataPath(file), (handle) => handle.truncate(end.position));
  await handles.use(indexPath(file), (handle) => handle.truncate(end.at));
  file.inherited = false;
}

/**
 * Syncs the records once RECORDS_SYNC_BYTES of them are unsynced. This is not part of `writeRecords`, because that is
 * tried again on a full disk. A failed sync must not be tried again: the kernel has given up the data, and the next
 * sync would succeed without it.
 */
export async function syncIfMany(handles: HandleCache, file: RecordFile): Promise<void> {
  if (file.unsyncedBytes >= RECORDS_SYNC_BYTES) await syncRecords(handles, file);
}

async function syncRecords(handles: HandleCache, file: RecordFile): Promise<void> {
  file.unsyncedBytes = 0;
  await handles.use(dataPath(file), (handle) => handle.sync());
}

export async function syncRecordFile(handles: HandleCache, file: RecordFile): Promise<void> {
  if (!file.unsynced) return;
  file.unsynced = false;
  await syncRecords(handles, file);
  await handles.use(indexPath(file), (handle) => handle.sync());
}

/** Removes both files, as far as they exist. No read may be under way. */
export async function removeRecordFile(
  fileSystem: FileSystem,
  handles: HandleCache,
  file: { readonly id: number; readonly generation: number },
): Promise<void> {
  for (const path of [dataPath(file), indexPath(file)]) {
    handles.forget(path);
    if ((await fileSystem.status(path)) !== null) await fileSystem.remove(path);
  }
}

function encodeIndexEntries(records: readonly PendingRecord[]): Uint8Array {
  const bytes = new Uint8Array(records.length * INDEX_ENTRY_BYTES);
  const view = new DataView(bytes.buffer);
  for (const [position, record] of records.entries()) {
    const at = position * INDEX_ENTRY_BYTES;
    view.setUint32(at, record.end % 0x1_0000_0000, true);
    view.setUint32(at + 4, Math.floor(record.end / 0x1_0000_0000), true);
    view.setUint32(at + 8, record.chain, true);
  }
  return bytes;
}
