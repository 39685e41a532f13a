/**
 * Manages the WAL's files: writes the current segment, creates the next one and removes old ones. wal.ts decides what
 * is written and when; format.ts defines the format.
 *
 * A write that extends a file also waits for the file system's journal, which takes up to twice as long and doubles the
 * SD card wear. The file is therefore preallocated with zeros, which many small records then overwrite.
 *
 * Invariants:
 * - An append is complete when its durable write has returned. Only then does `size` grow.
 * - A segment is created only when the previous one is fully durable and ends with its last record.
 * - The oldest segments are removed first.
 */

import { assert } from '../../base/assert.ts';
import { Writer } from '../../base/bytes.ts';
import { crc32c } from '../../base/crc32c.ts';
import { PREALLOCATE_BYTES, PREALLOCATE_RECORD_BYTES_MAX } from '../../base/limits.ts';
import type { Clock, Entropy } from '../../base/ports.ts';
import type { HardState, LogEntry } from '../../raft/types.ts';
import {
  type FileSystem,
  isNoSpace,
  type OpenFile,
  removeIfPresent,
  writeAtomically,
} from '../fs/file-system.ts';
import type { StorageCounters } from '../interface.ts';
import {
  encodeSegmentHeader,
  SALT_BYTES,
  type SegmentHeader,
  segmentName,
  segmentPath,
  stampRecord,
  WAL_DIRECTORY,
  type WalPosition,
  writeRecord,
} from './format.ts';
import type { RecoveredLog, SegmentState } from './recovery.ts';

const PAGE_BYTES = 4_096;
const ZEROS = new Uint8Array(PAGE_BYTES);
/** Upper bounds of the fdatasync histogram, in milliseconds. */
export const SYNC_BUCKETS_MS = [0.1, 0.3, 1, 3, 10, 30, 100, 300, 1_000, 3_000, 10_000, Infinity];

/** An entry's position in the Raft log. */
export interface Position {
  readonly index: number;
  readonly term: number;
}

/** A record without its durable position, which WalSegments adds. */
export type RecordBody =
  | {
      readonly type: 'batch';
      readonly hardState: HardState | null;
      readonly entries: readonly LogEntry[];
    }
  | { readonly type: 'seal' };

/** Creates a segment. It is durable when this returns. `onRenamed` runs between its two syncs. */
export async function createSegment(
  fileSystem: FileSystem,
  entropy: Entropy,
  header: Omit<SegmentHeader, 'salt' | 'marker'>,
  onRenamed?: () => void,
): Promise<{ readonly header: SegmentHeader; readonly size: number }> {
  const fullHeader = { ...header, salt: entropy.bytes(SALT_BYTES), marker: entropy.bytes(8) };
  const bytes = encodeSegmentHeader(fullHeader);
  const target = { directory: WAL_DIRECTORY, name: segmentName(header.number) };
  await writeAtomically(fileSystem, target, (file) => file.write(bytes, 0), onRenamed);
  return { header: fullHeader, size: bytes.length };
}

export class WalSegments {
  readonly #fileSystem: FileSystem;
  readonly #clock: Clock;
  readonly #entropy: Entropy;
  readonly #counters: StorageCounters;
  readonly #segments: SegmentState[];
  /** Reused for every record, since only one is written at a time. */
  readonly #writer = new Writer();
  #header: SegmentHeader;
  #headerBytes: number;
  #file: OpenFile | null = null;
  /** Where the file ends. Between `size` and here there are only zeros. */
  #fileEnd: number;
  /** Whether to preallocate zeros. A write that fails on a full disk turns that off. */
  preallocates = true;
  #durableUpTo: WalPosition;
  #sealed: boolean;
  #operationStartedAt: number | null = null;
  /** How long the last record took to become durable. */
  lastSyncMs = 0;

  constructor(options: {
    readonly fileSystem: FileSystem;
    readonly clock: Clock;
    readonly entropy: Entropy;
    readonly counters: StorageCounters;
    readonly log: RecoveredLog;
  }) {
    this.#fileSystem = options.fileSystem;
    this.#clock = options.clock;
    this.#entropy = options.entropy;
    this.#counters = options.counters;
    this.#segments = options.log.segments;
    this.#header = options.log.header;
    this.#headerBytes = encodeSegmentHeader(this.#header).length;
    this.#sealed = options.log.sealed;
    this.#durableUpTo = { segment: this.number, offset: this.size };
    this.#fileEnd = this.size;
  }

  get #current(): SegmentState {
    const current = this.#segments.at(-1);
    assert(current !== undefined, 'the WAL has no segment');
    return current;
  }

  /** The number of the segment that is being written. */
  get number(): number {
    return this.#header.number;
  }

  /** The durable size of the segment that is being written. */
  get size(): number {
    return this.#current.size;
  }

  get files(): readonly SegmentState[] {
    return this.#segments;
  }

  /** The size of all segments. */
  get bytes(): number {
    let bytes = 0;
    for (const { size } of this.#segments) bytes += size;
    return bytes;
  }

  /** True if the segment has no record yet. */
  get isEmpty(): boolean {
    return this.size === this.#headerBytes;
  }

  /** True if the last record marks a clean shutdown. */
  get isSealed(): boolean {
    return this.#sealed;
  }

  get stalledMs(): number {
    return this.#operationStartedAt === null ? 0 : Math.max(0, this.#clock.now() - this.#operationStartedAt);
  }

  /**
   * Appends a record and syncs it. If this throws, part of the record may be on the disk, and the caller must call
   * `rollBack`.
   */
  async append(body: RecordBody): Promise<void> {
    this.#file ??= await this.#fileSystem.open(this.#current.path, 'write');
    const file = this.#file;
    const offset = this.size;
    writeRecord(this.#writer, this.#header, { ...body, durableUpTo: this.#durableUpTo });
    const { size } = this.#writer;
    let { checksum } = this.#current;
    await this.#writer.lend(async (record) => {
      stampRecord(this.#header, offset, record);
      checksum = crc32c(record, checksum);
      if (offset + size > this.#fileEnd) await this.#preallocate(file, size);
      this.#countSync(await this.#timed(() => file.writeDurably(record, offset, this.#fileEnd)));
      this.#fileEnd = Math.max(this.#fileEnd, offset + size);
    });
    this.#counters.writes += 1;
    this.#sealed = body.type === 'seal';
    this.#current.size = offset + size;
    this.#current.checksum = checksum;
    this.#durableUpTo = { segment: this.number, offset: this.size };
  }

  /**
   * Preallocates zeros after the WAL's end, unless the next record is too large to benefit. Writes one page at a time:
   * if a single write creates many pages, Linux counts all of them as rewritten whenever any part changes.
   */
  async #preallocate(file: OpenFile, recordBytes: number): Promise<void> {
    if (!this.preallocates || recordBytes > PREALLOCATE_RECORD_BYTES_MAX) return;
    const target = this.size + PREALLOCATE_BYTES;
    const end = target - (target % PAGE_BYTES);
    try {
      await this.#timed(async () => {
        for (let at = this.size; at < end;) {
          const next = Math.min(end, at - (at % PAGE_BYTES) + PAGE_BYTES);
          await file.write(ZEROS.subarray(0, next - at), at);
          at = next;
        }
        await file.sync();
      });
      this.#fileEnd = end;
    } catch (error) {
      if (!isNoSpace(error)) throw error;
      await this.rollBack();
    }
  }

  #countSync(milliseconds: number): void {
    const counters = this.#counters;
    this.lastSyncMs = milliseconds;
    counters.syncs += 1;
    counters.syncMsMax = Math.max(counters.syncMsMax, milliseconds);
    counters.syncMsSum += milliseconds;
    const bucket = SYNC_BUCKETS_MS.findIndex((bound) => milliseconds <= bound);
    counters.syncBuckets[bucket] = (counters.syncBuckets[bucket] ?? 0) + 1;
  }

  async #timed(work: () => Promise<void>): Promise<number> {
    const startedAt = this.#clock.now();
    this.#operationStartedAt = startedAt;
    try {
      await work();
    } finally {
      this.#operationStartedAt = null;
    }
    return this.#clock.now() - startedAt;
  }

  /** Truncates a partial write after the disk turned out to be full. */
  async rollBack(): Promise<void> {
    this.preallocates = false;
    if (this.#file !== null) await this.#file.truncate(this.size);
    this.#fileEnd = this.size;
  }

  /**
   * Durably removes the preallocated zeros. Nothing may follow a seal, or the last record of a segment that has a
   * successor.
   */
  async trim(): Promise<void> {
    if (this.#file === null || this.#fileEnd === this.size) return;
    await this.#file.truncate(this.size);
    await this.#file.sync();
    this.#fileEnd = this.size;
  }

  /** Creates the next segment, after the entry `last`. If it throws "no space", nothing has changed. */
  async begin(last: Position, hardState: HardState): Promise<void> {
    const number = this.number + 1;
    const headerFields = { storageId: this.#header.storageId, number, previousSize: this.size, hardState };
    let size = 0;
    let header = this.#header;
    // Each of the three syncs is timed alone. Their sum would make this disk look slower than the same disk elsewhere.
    const restartTimer = (): void => {
      this.#operationStartedAt = this.#clock.now();
    };
    await this.#timed(async () => {
      await this.trim();
      restartTimer();
      const fields = { ...headerFields, lastIndex: last.index, lastTerm: last.term };
      ({ header, size } = await createSegment(this.#fileSystem, this.#entropy, fields, restartTimer));
    });
    const previousFile = this.#file;
    this.#file = null;
    this.#header = header;
    this.#headerBytes = size;
    this.#fileEnd = size;
    this.preallocates = true;
    this.#sealed = false;
    const checksum = crc32c(encodeSegmentHeader(header));
    this.#segments.push({ number, path: segmentPath(number), size, checksum, lastIndex: last.index });
    this.#durableUpTo = { segment: number, offset: size };
    await previousFile?.close();
  }

  /** Records that the current segment now holds entries that replace the log from index `lowest` and end at `last`. */
  recordEntries(lowest: number, last: number): void {
    this.capLastIndex(lowest - 1);
    this.#current.lastIndex = last;
  }

  /** Records that no segment holds live entries above `index`. */
  capLastIndex(index: number): void {
    for (const segment of this.#segments) segment.lastIndex = Math.min(segment.lastIndex, index);
  }

  /** Removes the segments that hold nothing above `index`, except the current one. */
  async removeCovered(index: number): Promise<void> {
    let removedCount = 0;
    while (this.#segments.length > 1) {
      const oldest = this.#segments[0] as SegmentState;
      if (oldest.lastIndex > index) break;
      await removeIfPresent(this.#fileSystem, oldest.path);
      this.#segments.shift();
      removedCount += 1;
    }
    if (removedCount > 0) await this.#fileSystem.syncDirectory(WAL_DIRECTORY);
  }

  async close(): Promise<void> {
    await this.#file?.close();
    this.#file = null;
  }
}
