/**
 * The format of the write-ahead log (WAL). All numbers are little-endian.
 *
 *   wal/<number, 16 digits>.wal    one segment; the numbers grow by one
 *     header      magic "brmblwal" | body size u32 | CRC-32C of the body u32 | body
 *                 body: version u16 | storage id 16 | segment number u64 | salt 16 | marker 8 | the log's last
 *                 index u64 and its term u64 | size of the previous segment u64 | hard state
 *     record      marker 8 | payload size u32 | checksum u32 | payload
 *                 payload: type u8 (1 batch, 2 seal) | segment u64 and offset u64 up to which the log was known to be
 *                 durable when this was written | optional hard state | entries (list: index varint, term varint,
 *                 type u8, data)
 *     hard state  term varint | vote (optional text) | commit index varint
 *
 * A record is one batch: one write and one fdatasync. The next one begins only after the fdatasync has returned.
 *
 * The checksum is the CRC-32C over the segment's salt and number, the record's offset, the payload size and the
 * payload. The marker consists of random bytes chosen when the segment was created. Bytes from another segment, from
 * another offset or from a client are therefore never mistaken for a record. A search for the marker finds a record
 * that follows a corrupt region.
 *
 * A segment is written under a temporary name, synced and renamed, and the directory is synced. Only then are records
 * written to it. So a segment under its final name always has a complete header.
 *
 * Every state that a crash can leave:
 * - A temporary segment. It is removed.
 * - An empty segment, with only its header. The WAL continues there.
 * - A last segment that does not end in a valid record. This is the batch that was being written. Whatever it holds
 *   (part of the batch in any pattern of pages, zeros, garbage) is truncated, unless a valid record follows. Batches
 *   are written sequentially, so a later valid record proves that the invalid one had been durable, which is
 *   corruption. If the *final* batch was durable and was then corrupted or lost, it looks like a torn write and is
 *   truncated too. After a clean shutdown the two cases can be distinguished, because the seal follows the batch.
 * - Zeros after the last record, preallocated for the next ones. They are truncated.
 * - Part of a batch that failed on a full disk and was not yet truncated. It is treated like a torn batch.
 * - Segments that a snapshot covers and that were about to be removed. The next snapshot removes them. The oldest are
 *   removed first, so the numbers have no gaps.
 * - A snapshot beyond the end of the WAL, or with another term there. The server received it from a leader and crashed
 *   before the WAL's new start was written. The snapshot covers the whole WAL, so the WAL is skipped.
 *
 * Anything else is corruption: an invalid header; an invalid record in a segment that another follows; a missing
 * segment that the snapshot does not cover; a segment of another storage id; a segment that is shorter or longer than
 * the next one's header records; a gap between entries.
 */

import { assert } from '../../base/assert.ts';
import { decode, equalBytes, hex, Reader, unhex, utf8, Writer } from '../../base/bytes.ts';
import { crc32c } from '../../base/crc32c.ts';
import type { EntryType, HardState, LogEntry } from '../../raft/types.ts';

export const WAL_DIRECTORY = 'wal';
const MAGIC = utf8('brmblwal');
const VERSION = 1;
const MARKER_BYTES = 8;
export const SALT_BYTES = 16;
/** The part before the payload: marker, size and checksum. */
export const RECORD_PREFIX_BYTES = MARKER_BYTES + 8;
const HEADER_PREFIX_BYTES = MAGIC.length + 8;
const HEADER_BODY_BYTES_MAX = 1_024;
/** An upper bound for a vote, which is a node name and a storage id. */
const VOTE_BYTES_MAX = 256;
/** The type (1), the durable position (16), an absent hard state (1) and an empty list of entries (1). */
const PAYLOAD_BYTES_MIN = 1 + 16 + 2;
const ENTRIES_PER_RECORD_MAX = 0x1000_0000;

const ENTRY_TYPES: readonly EntryType[] = ['no-op', 'command', 'configuration'];

export function segmentName(number: number): string {
  return `${String(number).padStart(16, '0')}.wal`;
}

export function segmentPath(number: number): string {
  return `${WAL_DIRECTORY}/${segmentName(number)}`;
}

/** Returns the number in a segment's name, or null if the name is not a segment's. */
export function segmentNumber(name: string): number | null {
  const match = /^([0-9]{16})\.wal$/.exec(name);
  return match === null ? null : Number(match[1]);
}

export interface SegmentHeader {
  readonly storageId: string;
  readonly number: number;
  readonly salt: Uint8Array;
  readonly marker: Uint8Array;
  /** The WAL's last entry when the segment was created. Entries beyond it in earlier segments are superseded. */
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** The size of the previous segment, all of it durable; 0 for the first segment. */
  readonly previousSize: number;
  readonly hardState: HardState;
}

/** A position in the WAL. Everything before it is durable. */
export interface WalPosition {
  readonly segment: number;
  readonly offset: number;
}

export type WalRecord =
  | {
      readonly type: 'batch';
      readonly durableUpTo: WalPosition;
      readonly hardState: HardState | null;
      readonly entries: readonly LogEntry[];
    }
  | { readonly type: 'seal'; readonly durableUpTo: WalPosition };

function writeHardState(writer: Writer, state: HardState): void {
  writer.varint(state.term).optional(state.votedFor, (vote) => writer.text(vote));
  writer.varint(state.commitIndex);
}

function readHardState(reader: Reader): HardState {
  return {
    term: reader.varint(),
    votedFor: reader.optional(() => reader.text(VOTE_BYTES_MAX)),
    commitIndex: reader.varint(),
  };
}

export function encodeSegmentHeader(header: SegmentHeader): Uint8Array {
  const storageId = unhex(header.storageId);
  assert(storageId !== null && storageId.length === 16, () => `invalid storage id "${header.storageId}"`);
  assert(header.salt.length === SALT_BYTES, () => `invalid salt size: ${header.salt.length} bytes`);
  assert(header.marker.length === MARKER_BYTES, () => `invalid marker size: ${header.marker.length} bytes`);
  const body = new Writer()
    .u16(VERSION)
    .raw(storageId)
    .u64(header.number)
    .raw(header.salt)
    .raw(header.marker)
    .u64(header.lastIndex)
    .u64(header.lastTerm)
    .u64(header.previousSize);
  writeHardState(body, header.hardState);
  const bytes = body.finish();
  return new Writer().raw(MAGIC).u32(bytes.length).u32(crc32c(bytes)).raw(bytes).finish();
}

/** Decodes the header at the start of a segment. Returns the header and its size, or the reason why it is invalid. */
export function decodeSegmentHeader(
  bytes: Uint8Array,
):
  | { readonly ok: true; readonly header: SegmentHeader; readonly size: number }
  | { readonly ok: false; readonly problem: string } {
  if (bytes.length < HEADER_PREFIX_BYTES) return { ok: false, problem: 'the header is cut off' };
  const prefix = new Reader(bytes.subarray(0, HEADER_PREFIX_BYTES));
  if (!equalBytes(prefix.raw(MAGIC.length), MAGIC)) return { ok: false, problem: 'not a log segment' };
  const size = prefix.u32();
  const checksum = prefix.u32();
  if (size > HEADER_BODY_BYTES_MAX || size > bytes.length - HEADER_PREFIX_BYTES) {
    return { ok: false, problem: 'the header is cut off' };
  }
  const body = bytes.subarray(HEADER_PREFIX_BYTES, HEADER_PREFIX_BYTES + size);
  if (crc32c(body) !== checksum) return { ok: false, problem: 'the header does not match its checksum' };
  const decoded = decode(body, (reader): SegmentHeader => {
    const version = reader.u16();
    if (version !== VERSION) reader.fail(`format version ${version} is not supported by this release`);
    return {
      storageId: hex(reader.raw(16)),
      number: reader.u64(),
      salt: reader.raw(SALT_BYTES).slice(),
      marker: reader.raw(MARKER_BYTES).slice(),
      lastIndex: reader.u64(),
      lastTerm: reader.u64(),
      previousSize: reader.u64(),
      hardState: readHardState(reader),
    };
  });
  if (!decoded.ok) return { ok: false, problem: decoded.problem };
  return { ok: true, header: decoded.value, size: HEADER_PREFIX_BYTES + size };
}

function recordChecksum(
  header: SegmentHeader,
  location: { readonly offset: number; readonly payload: Uint8Array },
): number {
  const prefix = new Writer(64)
    .raw(header.salt)
    .u64(header.number)
    .u64(location.offset)
    .u32(location.payload.length)
    .finish();
  return crc32c(location.payload, crc32c(prefix));
}

/** Estimates how many bytes an entry takes in a record. The estimate is never too low. */
export function entryBytes(entry: LogEntry): number {
  return entry.data.length + 24;
}

/** Writes a record without its size and checksum. `stampRecord` adds them. */
export function writeRecord(writer: Writer, header: SegmentHeader, record: WalRecord): void {
  writer.raw(header.marker).u32(0).u32(0);
  writer
    .u8(record.type === 'batch' ? 1 : 2)
    .u64(record.durableUpTo.segment)
    .u64(record.durableUpTo.offset);
  writer.optional(record.type === 'batch' ? record.hardState : null, (state) =>
    writeHardState(writer, state),
  );
  writer.list(record.type === 'batch' ? record.entries : [], (entry) => {
    writer.varint(entry.index).varint(entry.term).u8(ENTRY_TYPES.indexOf(entry.type)).bytes(entry.data);
  });
}

/** Fills in the size and checksum of a record that will be written at `offset` of the segment with this header. */
export function stampRecord(header: SegmentHeader, offset: number, record: Uint8Array): void {
  const payload = record.subarray(RECORD_PREFIX_BYTES);
  const view = new DataView(record.buffer, record.byteOffset, RECORD_PREFIX_BYTES);
  view.setUint32(MARKER_BYTES, payload.length, true);
  view.setUint32(MARKER_BYTES + 4, recordChecksum(header, { offset, payload }), true);
}

/**
 * Decodes the record at `offset` of a segment's bytes. Returns null if the bytes there are not a record with a matching
 * checksum. Throws if the checksum matches but the record cannot be read: only another version of this program can have
 * written it.
 */
export function decodeRecord(
  header: SegmentHeader,
  segment: Uint8Array,
  offset: number,
): { readonly record: WalRecord; readonly end: number } | null {
  if (segment.length - offset < RECORD_PREFIX_BYTES + PAYLOAD_BYTES_MIN) return null;
  const reader = new Reader(segment.subarray(offset, offset + RECORD_PREFIX_BYTES));
  if (!equalBytes(reader.raw(MARKER_BYTES), header.marker)) return null;
  const size = reader.u32();
  const checksum = reader.u32();
  const start = offset + RECORD_PREFIX_BYTES;
  if (size < PAYLOAD_BYTES_MIN || size > segment.length - start) return null;
  const payload = segment.subarray(start, start + size);
  if (recordChecksum(header, { offset, payload }) !== checksum) return null;
  const decoded = decode(payload, readRecord);
  if (!decoded.ok) throw new Error(decoded.problem);
  return { record: decoded.value, end: start + size };
}

function readRecord(reader: Reader): WalRecord {
  const type = reader.u8();
  const durableUpTo = { segment: reader.u64(), offset: reader.u64() };
  const hardState = reader.optional(() => readHardState(reader));
  const entries = reader.list(ENTRIES_PER_RECORD_MAX, (): LogEntry => {
    const index = reader.varint();
    const term = reader.varint();
    const kind = ENTRY_TYPES[reader.u8()];
    if (kind === undefined) reader.fail('entry of an unknown type');
    // Copied, so that one small entry does not keep its whole segment in memory.
    return { index, term, type: kind, data: reader.bytes(0x7fff_ffff).slice() };
  });
  if (type === 1) return { type: 'batch', durableUpTo, hardState, entries };
  if (type !== 2) reader.fail(`record of unknown type ${type}`);
  return { type: 'seal', durableUpTo };
}

/**
 * Returns the offset of the first valid record at or after `offset`, or null. The marker is random, so a plain search
 * for it is enough.
 */
export function findRecord(header: SegmentHeader, segment: Uint8Array, offset: number): number | null {
  const { marker } = header;
  // Search for a nonzero byte of the marker, because the space after the last record is full of zeros.
  const anchorIndex = Math.max(
    0,
    marker.findIndex((byte) => byte !== 0),
  );
  const anchorByte = marker[anchorIndex] as number;
  const next = (from: number): number => segment.indexOf(anchorByte, from + anchorIndex) - anchorIndex;
  for (let at = next(offset); at >= 0; at = next(at + 1)) {
    const isMarked = marker.every((byte, location) => segment[at + location] === byte);
    if (isMarked && decodeRecord(header, segment, at) !== null) return at;
  }
  return null;
}
