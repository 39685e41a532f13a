/**
 * Frees the trimmed records at the start of a segment when the disk has no room to rewrite the log (reclaimer.ts).
 *
 * The segment is split from its end: its last records are copied into a new segment, then it is truncated, and so on
 * until it holds only trimmed records and can be deleted. This needs free space for only one piece, so it works on a
 * full disk. Later trims delete whole pieces.
 */

import { isNoSpace } from '../fs/file-system.ts';
import { DamageError } from '../interface.ts';
import {
  copySegment,
  dataPath,
  diskBytes,
  loadBase,
  type Position,
  removeFile,
  type Segment,
  syncSegment,
  truncateSegment,
} from './format.ts';
import { type Log, segmentFrom, tailStart } from './log.ts';
import type { LogFiles, RecordParts } from './log-files.ts';

/** No records are written while a piece is copied. On an SD card, a piece of this size takes about a second. */
export const PIECE_BYTES_MAX = 8 * 1_048_576;

/** The trimmed records at the beginning of a log's first segment. */
export interface TrimmedPrefix {
  readonly bytes: number;
  readonly end: Position;
}

export class RecordSplitter {
  readonly #parts: RecordParts;
  readonly #files: LogFiles;

  constructor(parts: RecordParts, files: LogFiles) {
    this.#parts = parts;
    this.#files = files;
  }

  isWorthwhile(log: Log, trimmed: TrimmedPrefix): boolean {
    const { layout } = this.#parts;
    const retainedBytes = diskBytes(log, trimmed.end, log.end);
    if (retainedBytes === 0) return trimmed.bytes >= layout.segmentBytesMin / 4;
    return trimmed.bytes >= this.#pieceBytes(log, trimmed) / 4;
  }

  #pieceBytes(log: Log, trimmed: TrimmedPrefix): number {
    return Math.min(
      PIECE_BYTES_MAX,
      this.#parts.layout.segmentBytes(log, diskBytes(log, trimmed.end, log.end)),
    );
  }

  /** Splits off one piece. Returns false if the disk has no space for it. */
  async split(log: Log, source: Segment, trimmed: TrimmedPrefix): Promise<boolean> {
    const { handles, reads, space } = this.#parts;
    const at = log.segments.indexOf(source) + 1;
    const next = log.segments[at];
    const end = next === undefined ? log.written : await loadBase(handles, next);
    const from = await this.#pieceStart(log, trimmed, end);
    const bytes = diskBytes(log, from, end);
    if (bytes > space.freeBytes && !(await space.makeRoom(bytes - space.freeBytes))) return false;
    const piece = segmentFrom(log, from);
    try {
      this.#files.claim(piece);
      await copySegment(this.#parts, { source, piece, end });
    } catch (error) {
      if (!isNoSpace(error) && !(error instanceof DamageError)) throw error;
      await removeFile(this.#parts, dataPath(piece));
      if (error instanceof DamageError) throw error;
      // Shrink the reserve file by one more step. The reclaimer retries the split.
      await space.makeRoom(0);
      return false;
    }
    await this.#files.insert(log, at, piece);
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
    const wantedBytes = Math.min(this.#pieceBytes(log, trimmed), diskBytes(log, trimmed.end, end));
    const missingBytes = 0.75 * wantedBytes - space.freeBytes;
    if (missingBytes > 0) await space.makeRoom(missingBytes);
    const bytesMax = Math.min(wantedBytes, 0.875 * space.freeBytes);
    return tailStart(handles, log, { from: trimmed.end.ordinal, end, bytesMax });
  }
}
