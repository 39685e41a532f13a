/**
 * Reads the write-ahead log (WAL) at startup. Read-only: the result lists what must be truncated or removed, and the
 * caller does that after everything else has been verified.
 *
 * The rules for torn tails and corruption are at the top of format.ts.
 */

import { discard } from '../../base/bytes.ts';
import { crc32c } from '../../base/crc32c.ts';
import type { HardState, LogEntry } from '../../raft/types.ts';
import { type FileSystem, readWhole, TEMPORARY_SUFFIX } from '../fs/file-system.ts';
import { DamageError } from '../interface.ts';
import {
  decodeRecord,
  decodeSegmentHeader,
  entryBytes,
  findRecord,
  type SegmentHeader,
  segmentNumber,
  segmentPath,
  WAL_DIRECTORY,
  type WalRecord,
} from './format.ts';

/** A segment that is retained. */
export interface SegmentState {
  readonly number: number;
  readonly path: string;
  /** The size of its valid part, and the CRC-32C of that part, for a later check. */
  size: number;
  checksum: number;
  /**
   * The highest index of a live (not superseded) entry in this segment or an earlier one. Once a snapshot reaches this
   * index, the segment can be removed.
   */
  lastIndex: number;
}

/** The committed entries after the snapshot that were not kept in memory. */
export interface Skipped {
  readonly last: { readonly index: number; readonly term: number };
  readonly bytes: number;
  /** The newest configuration among them. */
  readonly configuration: LogEntry | null;
}

/**
 * The memory budget for entries while a long WAL is read, and the overhead per entry. The server applies the retained
 * entries without a pause, and the tiny records in them then take forty times their size.
 */
const RETAINED_BYTES_MAX = 1_048_576;
const ENTRY_OVERHEAD_BYTES = 300;

export interface RecoveredLog {
  readonly hardState: HardState;
  /** The entries after the snapshot, and after those that were skipped. */
  readonly entries: readonly LogEntry[];
  readonly skipped: Skipped | null;
  /** The retained segments, oldest first. */
  readonly segments: SegmentState[];
  readonly header: SegmentHeader;
  readonly sealed: boolean;
  /** Where the last record begins. If the last segment has no record, this is the segment's end. */
  readonly lastRecordAt: number;
  /** The size of a torn batch at the end of the WAL, excluding preallocated zeros. */
  readonly cutBytes: number;
  /** True if any bytes follow the log's last record, even zeros. */
  readonly hasTail: boolean;
  /**
   * True if the WAL does not have the snapshot's last entry: it ends earlier, or has another term there. The WAL then
   * restarts after the snapshot, in a new segment.
   */
  readonly restart: boolean;
  /** Files to remove. */
  readonly leftovers: readonly string[];
}

export interface SnapshotPosition {
  readonly index: number;
  readonly term: number;
  /** The segment that was being written when the snapshot was taken. It and all later ones must be there. */
  readonly segment: number;
}

/** The live entries after replaying the records read so far. */
class LogView {
  entries: LogEntry[] = [];
  baseIndex: number;
  baseTerm: number;
  skipped: Skipped | null = null;
  /** The memory used by the entries that were added since the last `skip`. */
  #addedBytes = 0;

  constructor(baseIndex: number, baseTerm: number) {
    this.baseIndex = baseIndex;
    this.baseTerm = baseTerm;
  }

  get lastIndex(): number {
    return this.baseIndex + this.entries.length;
  }

  /** The term of the entry at `index`, or null if the view does not have it. */
  term(index: number): number | null {
    if (index === this.baseIndex) return this.baseTerm;
    return this.entries[index - this.baseIndex - 1]?.term ?? null;
  }

  /** Adds an entry, which replaces everything at its index and above. Returns false if it would leave a gap. */
  put(entry: LogEntry, snapshot: SnapshotPosition | null): boolean {
    if (snapshot !== null && entry.index <= this.baseIndex) {
      // The entry replaces the end of a segment that was already removed. The snapshot covers the rest of that segment,
      // or later entries replace it too. So once all segments are read, the log must reach down to the snapshot.
      this.baseIndex = entry.index - 1;
      this.baseTerm = this.baseIndex === snapshot.index ? snapshot.term : 0;
    }
    if (entry.index <= this.baseIndex || entry.index > this.lastIndex + 1) return false;
    this.entries.length = entry.index - this.baseIndex - 1;
    this.entries.push(entry);
    this.#addedBytes += ENTRY_OVERHEAD_BYTES + entry.data.length;
    return true;
  }

  get isSkipDue(): boolean {
    return this.#addedBytes > RETAINED_BYTES_MAX / 2;
  }

  /**
   * Drops the oldest committed entries from memory until the rest takes at most `retainedBytes`. This is safe because
   * no later record replaces a committed entry. Returns the dropped entries that the snapshot does not cover.
   */
  skip(
    commitIndex: number,
    snapshot: { readonly index: number; readonly term: number },
    retainedBytes: number,
  ): LogEntry[] {
    this.#addedBytes = 0;
    if (this.skipped === null && this.term(snapshot.index) !== snapshot.term) return [];
    let count = this.entries.length;
    for (let bytes = 0; count > 0; count--) {
      bytes += ENTRY_OVERHEAD_BYTES + (this.entries[count - 1] as LogEntry).data.length;
      if (bytes > retainedBytes) break;
    }
    count = Math.min(count, commitIndex - this.baseIndex);
    if (count <= 0 || this.baseIndex + count <= snapshot.index) return [];
    const entries = this.entries.splice(0, count).filter(({ index }) => index > snapshot.index);
    const { index, term } = entries.at(-1) as LogEntry;
    const configuration = entries.findLast(({ type }) => type === 'configuration');
    this.baseIndex = index;
    this.baseTerm = term;
    this.skipped = {
      last: { index, term },
      bytes: entries.reduce((sum, entry) => sum + entryBytes(entry), this.skipped?.bytes ?? 0),
      // Copy the data, so that the segment's buffer can be freed.
      configuration: configuration
        ? { ...configuration, data: configuration.data.slice() }
        : (this.skipped?.configuration ?? null),
    };
    return entries;
  }
}

interface ParsedSegment {
  readonly header: SegmentHeader;
  readonly last: { readonly type: WalRecord['type']; readonly offset: number } | null;
  /** Where the valid part ends. */
  readonly end: number;
  /** The end of the last nonzero byte after the valid part. */
  readonly tornEnd: number;
  readonly size: number;
}

/** Returns null at the end of the segment's valid part. */
function recordAt(
  {
    path,
    header,
    bytes,
  }: { readonly path: string; readonly header: SegmentHeader; readonly bytes: Uint8Array },
  at: number,
): ReturnType<typeof decodeRecord> {
  let nextValidOffset: number | null;
  try {
    const next = decodeRecord(header, bytes, at);
    if (next !== null) return next;
    nextValidOffset = at < bytes.length ? findRecord(header, bytes, at + 1) : null;
  } catch (error) {
    throw new DamageError((error as Error).message, path, at);
  }
  // Batches are written sequentially, so a later valid record proves that the invalid one was once durable.
  if (nextValidOffset === null) return null;
  throw new DamageError(`an invalid record, followed by a valid one at offset ${nextValidOffset}`, path, at);
}

function findTornEnd(bytes: Uint8Array, end: number): number {
  let tornEnd = bytes.length;
  while (tornEnd > end && bytes[tornEnd - 1] === 0) tornEnd -= 1;
  return tornEnd;
}

/**
 * Lists the newest segments that follow one another without a gap. The leftovers are unfinished segments and segments
 * before a gap. Those are not needed if the snapshot covers the gap, which is checked once the entries are known.
 */
async function listSegments(fileSystem: FileSystem): Promise<{ numbers: number[]; leftovers: string[] }> {
  const numbers: number[] = [];
  const leftovers: string[] = [];
  for (const name of await fileSystem.list(WAL_DIRECTORY)) {
    const number = segmentNumber(name);
    if (number !== null) numbers.push(number);
    else if (name.endsWith(TEMPORARY_SUFFIX)) leftovers.push(`${WAL_DIRECTORY}/${name}`);
  }
  let first = numbers.length - 1;
  while (first > 0 && numbers[first - 1] === (numbers[first] as number) - 1) first -= 1;
  for (const number of numbers.splice(0, Math.max(0, first))) leftovers.push(segmentPath(number));
  return { numbers, leftovers };
}

/**
 * Throws unless the segment belongs here: its storage id and number must match, and the previous segment must have the
 * size that this one recorded.
 */
function checkSegment(
  header: SegmentHeader,
  expected: {
    readonly path: string;
    readonly number: number;
    readonly storageId: string;
    readonly previous: ParsedSegment | null;
  },
): void {
  const { path, previous } = expected;
  if (header.storageId !== expected.storageId) {
    throw new DamageError(
      `it belongs to storage ${header.storageId}, but the directory's storage id is ${expected.storageId}`,
      path,
      0,
    );
  }
  if (header.number !== expected.number) {
    throw new DamageError(`its name does not match its segment number ${header.number}`, path, 0);
  }
  if (previous !== null) {
    const before = segmentPath(expected.number - 1);
    if (previous.end !== previous.size) {
      throw new DamageError('an invalid record in a segment that is not the last', before, previous.end);
    }
    if (previous.size !== header.previousSize) {
      throw new DamageError(
        `it is ${previous.size} bytes long and was ${header.previousSize} when segment ${header.number} was created`,
        before,
        Math.min(previous.size, header.previousSize),
      );
    }
  }
}

/** Aligns `view` with the end of the WAL that the segment's header records. */
function enterSegment(
  view: LogView,
  header: SegmentHeader,
  options: { readonly snapshot: SnapshotPosition | null; readonly path: string },
): LogView {
  if (view.lastIndex === header.lastIndex && view.term(header.lastIndex) === header.lastTerm) return view;
  if (options.snapshot !== null && options.snapshot.index >= header.lastIndex) {
    return new LogView(header.lastIndex, header.lastTerm);
  }
  throw new DamageError(
    `it begins after entry ${header.lastIndex} of term ${header.lastTerm}, but the log before it ends with entry ${view.lastIndex} of term ${view.term(view.lastIndex)}`,
    options.path,
    0,
  );
}

function putEntries(
  view: LogView,
  entries: readonly LogEntry[],
  source: { readonly path: string; readonly offset: number; readonly snapshot: SnapshotPosition | null },
): void {
  for (const entry of entries) {
    if (!view.put(entry, source.snapshot)) {
      throw new DamageError(
        `entry ${entry.index} does not follow entry ${view.lastIndex}`,
        source.path,
        source.offset,
      );
    }
  }
}

interface RecoveryOptions {
  readonly storageId: string;
  readonly snapshot: SnapshotPosition | null;
  readonly onSkipped?: (entries: readonly LogEntry[]) => Promise<void>;
  /** The last entry that an earlier pass skipped. Entries up to it are passed to `onSkipped` without buffering. */
  readonly skipsTo?: number;
}

/**
 * Reads all segments, and changes nothing. Throws a DamageError that names the segment and the offset. If `onSkipped`
 * is set, the older entries of a long WAL are passed to it instead of being returned.
 */
export async function recoverLog(fileSystem: FileSystem, options: RecoveryOptions): Promise<RecoveredLog> {
  const { storageId, snapshot, onSkipped, skipsTo = Number.POSITIVE_INFINITY } = options;
  const retainedBytes = options.skipsTo === undefined ? RETAINED_BYTES_MAX : 0;
  const { numbers, leftovers } = await listSegments(fileSystem);
  const snapshotEnd = snapshot ?? { index: 0, term: 0 };
  const requiredSegment = snapshot?.segment ?? 1;
  if ((numbers.at(-1) ?? 0) < requiredSegment)
    throw new DamageError('the segment is missing', segmentPath(requiredSegment), 0);

  let view: LogView | null = null;
  let hardState: HardState = { term: 0, votedFor: null, commitIndex: 0 };
  let previous: ParsedSegment | null = null;
  const segments: SegmentState[] = [];
  for (const number of numbers) {
    const path = segmentPath(number);
    const bytes = await readWhole(fileSystem, path);
    const head = decodeSegmentHeader(bytes);
    if (!head.ok) throw new DamageError(head.problem, path, 0);
    const { header } = head;
    checkSegment(header, { path, number, storageId, previous });
    view =
      view === null
        ? new LogView(header.lastIndex, header.lastTerm)
        : enterSegment(view, header, { snapshot, path });
    hardState = header.hardState;
    const segment = { path, header, bytes };
    let end = head.size;
    let last: ParsedSegment['last'] = null;
    for (let next = recordAt(segment, end); next !== null; next = recordAt(segment, end)) {
      const { record } = next;
      last = { type: record.type, offset: end };
      end = next.end;
      if (record.type === 'seal') continue;
      if (record.hardState !== null) hardState = record.hardState;
      putEntries(view, record.entries, { path, offset: last.offset, snapshot });
      const first = record.entries[0];
      if (first !== undefined) for (const before of segments) capLastIndex(before, first.index - 1);
      if (onSkipped !== undefined && view.isSkipDue)
        await onSkipped(view.skip(Math.min(hardState.commitIndex, skipsTo), snapshotEnd, retainedBytes));
    }
    segments.push({ number, path, size: end, checksum: crc32c(bytes, 0, 0, end), lastIndex: view.lastIndex });
    previous = { header, last, end, tornEnd: findTornEnd(bytes, end), size: bytes.length };
    // The decoded entries are copies, so the segment's buffer can be freed.
    discard(bytes);
  }
  if (view === null || previous === null) throw new DamageError('the segment is missing', segmentPath(1), 0);
  const tail = afterSnapshot(view, { snapshot, first: numbers[0] ?? 1 });
  return {
    hardState,
    entries: tail.entries,
    skipped: view.skipped,
    segments,
    header: previous.header,
    sealed: previous.last?.type === 'seal' && previous.end === previous.size,
    lastRecordAt: previous.last?.offset ?? previous.end,
    cutBytes: previous.tornEnd - previous.end,
    hasTail: previous.size > previous.end,
    restart: tail.restart,
    leftovers,
  };
}

function capLastIndex(segment: SegmentState, index: number): void {
  segment.lastIndex = Math.min(segment.lastIndex, index);
}

/** Returns the entries that the snapshot does not cover. */
function afterSnapshot(
  view: LogView,
  options: { readonly snapshot: SnapshotPosition | null; readonly first: number },
): { readonly entries: readonly LogEntry[]; readonly restart: boolean } {
  if (view.skipped !== null) return { entries: view.entries, restart: false };
  const index = options.snapshot?.index ?? 0;
  const term = options.snapshot?.term ?? 0;
  if (view.baseIndex > index) {
    throw new DamageError(
      `it is missing: the log that is left begins after entry ${view.baseIndex}, and the snapshot reaches only to entry ${index}`,
      segmentPath(options.first - 1),
      0,
    );
  }
  if (view.term(index) !== term) return { entries: [], restart: true };
  return { entries: view.entries.slice(index - view.baseIndex), restart: false };
}
