/**
 * Reclaims the trimmed records at the start of a segment that also holds live records. Usually a later trim deletes the
 * whole segment. But a log that had no retention, or was written before cluster version 5, is a single segment of any
 * size.
 *
 * Such a segment is split from its end: its last records are copied into a new segment, then it is truncated, and so on
 * until it holds only trimmed records and can be deleted. This needs free space for only one piece, so it works on a
 * full disk. It leaves segments of the usual size, so it happens only once.
 *
 * Below cluster version 5 a log cannot be split, and a trim only advances its start. Only when disk space runs low is a
 * small remainder copied, in one piece that replaces the log's file.
 */

import { FILE_CHUNK_BYTES } from '../../base/limits.ts';
import { isNoSpace } from '../fs/file-system.ts';
import { DamageError } from '../interface.ts';
import {
  copySegment,
  dataPath,
  diskBytes,
  loadBase,
  type Position,
  readSegment,
  removeFile,
  type Segment,
  syncSegment,
  truncateSegment,
} from './format.ts';
import { type Log, neededFrom, positionAt, segmentAt, tailStart } from './log.ts';
import type { LogFiles, RecordParts } from './log-files.ts';

/** No records are written while a piece is copied. On an SD card, a piece of this size takes about a second. */
export const PIECE_BYTES_MAX = 8 * 1_048_576;
/** The largest remainder that is copied below cluster version 5. */
const REMAINDER_BYTES_MAX = 8 * PIECE_BYTES_MAX;

/** The trimmed records at the beginning of a log's first segment. */
interface TrimmedPrefix {
  readonly bytes: number;
  readonly end: Position;
}

export class RecordSplitter {
  readonly #parts: RecordParts;
  readonly #files: LogFiles;
  /** The logs whose trimmed records `step` has yet to measure. */
  readonly due = new Set<Log>();
  /**
   * The logs whose trimmed records are not worth a split now, but may be once the disk fills up or the cluster version
   * is raised.
   */
  readonly waiting = new Map<Log, TrimmedPrefix>();

  constructor(parts: RecordParts, files: LogFiles) {
    this.#parts = parts;
    this.#files = files;
  }

  review(): void {
    for (const [log, trimmed] of this.waiting) if (this.#isWorthwhile(log, trimmed)) this.due.add(log);
  }

  /**
   * With enough free space, a split must free at least the log's retained size, and hence at least as much as it
   * copies.
   */
  #isWorthwhile(log: Log, trimmed: TrimmedPrefix): boolean {
    const { layout, space } = this.#parts;
    if (log.isDeleted) return false;
    const retainedBytes = diskBytes(trimmed.end, log.end);
    const isSegmented = layout.isSegmented(log);
    if (!space.isShort && trimmed.bytes < space.freeBytes) {
      const logBytes = retainedBytes === 0 ? 0 : layout.logBytes(log, retainedBytes);
      return isSegmented && trimmed.bytes >= Math.max(layout.segmentBytesMin, logBytes);
    }
    if (retainedBytes === 0) return trimmed.bytes >= layout.segmentBytesMin / 4;
    if (isSegmented) return trimmed.bytes >= this.#pieceBytes(log, trimmed) / 4;
    const borrowedBytes = Math.min(FILE_CHUNK_BYTES, space.reserveFileBytes);
    const fits = retainedBytes <= Math.min(REMAINDER_BYTES_MAX, space.freeBytes + borrowedBytes);
    return fits && trimmed.bytes >= Math.max(layout.segmentBytesMin, retainedBytes) / 4;
  }

  #pieceBytes(log: Log, trimmed: TrimmedPrefix): number {
    return Math.min(PIECE_BYTES_MAX, this.#parts.layout.segmentBytes(log, diskBytes(trimmed.end, log.end)));
  }

  /** Takes one log from `due`, measures its trimmed records, and splits off one piece if that is worthwhile. */
  async step(): Promise<void> {
    const [log] = this.due;
    if (log === undefined) return;
    this.due.delete(log);
    this.waiting.delete(log);
    const from = neededFrom(log);
    const source = log.segments[segmentAt(log, from)];
    if (log.isDeleted || source === undefined || from === source.first) return;
    const { handles, layout, logger } = this.#parts;
    try {
      const base = await loadBase(handles, source);
      if (diskBytes(base, log.end) < layout.segmentBytesMin / 4) return;
      const end = await positionAt(handles, log, from);
      const trimmed = { bytes: diskBytes(base, end), end };
      if (trimmed.bytes === 0) return;
      const isWritten = source.exists && from <= log.written.ordinal;
      const isSplit =
        isWritten && this.#isWorthwhile(log, trimmed) && (await this.#split(log, source, trimmed));
      if (!isSplit) this.waiting.set(log, trimmed);
    } catch (error) {
      if (!(error instanceof DamageError)) throw error;
      logger.log('warn', 'trimmed records stay on the disk', { log: log.name, problem: error.message });
    }
  }

  /** Returns false if the disk has no space for a piece. */
  async #split(log: Log, source: Segment, trimmed: TrimmedPrefix): Promise<boolean> {
    const { handles, layout, reads, space } = this.#parts;
    const at = log.segments.indexOf(source) + 1;
    const next = log.segments[at];
    const end = next === undefined ? log.written : await loadBase(handles, next);
    const from = layout.isSegmented(log) ? await this.#pieceStart(log, trimmed, end) : trimmed.end;
    // Verify the record at the split position, because the source is truncated according to its index entry.
    await readSegment(handles, source, { from: from.ordinal, to: end.ordinal, bytesMax: 1 });
    const bytes = diskBytes(from, end);
    if (bytes > space.freeBytes && !(await space.makeRoom(bytes - space.freeBytes))) return false;
    const piece = this.#files.segmentFrom(log, from);
    try {
      await this.#files.claim(piece);
      await copySegment(this.#parts, { source, piece, end });
    } catch (error) {
      if (!isNoSpace(error) && !(error instanceof DamageError)) throw error;
      await removeFile(this.#parts, dataPath(piece));
      if (error instanceof DamageError) throw error;
      // Shrink the reserve file by one more step. The next `review` retries the split.
      await space.makeRoom(0);
      return false;
    }
    log.segments = log.segments.toSpliced(at, 0, piece);
    this.#files.changed.add(log);
    await this.#files.link(log).catch((error) => {
      // On a full disk, RecordWriter creates the link later.
      if (!isNoSpace(error)) throw error;
    });
    if (piece.generation !== source.generation) return true;
    this.#files.split(source, piece);
    await reads.drain();
    await truncateSegment(this.#parts, source, from);
    // Journalling file systems release the blocks only after a commit.
    source.isSynced = false;
    await syncSegment(handles, source);
    return true;
  }

  async #pieceStart(log: Log, trimmed: TrimmedPrefix, end: Position): Promise<Position> {
    const { handles, space } = this.#parts;
    // Each piece leaves two file system blocks partly empty, so pieces must be large. Borrow the space from the reserve
    // file.
    const wantedBytes = Math.min(this.#pieceBytes(log, trimmed), diskBytes(trimmed.end, end));
    const missingBytes = 0.75 * wantedBytes - space.freeBytes;
    if (missingBytes > 0) await space.makeRoom(missingBytes);
    const bytesMax = Math.min(wantedBytes, 0.875 * space.freeBytes);
    return tailStart(handles, log, { from: trimmed.end.ordinal, end, bytesMax });
  }
}
