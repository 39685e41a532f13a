/**
 * Copies a log's retained records into one file of a new generation, which then replaces all its segments. The copy
 * advances in steps, so that appends and snapshots continue meanwhile.
 *
 * The new file need not be durable: until a manifest names its generation, recovery treats it as a leftover, and uses
 * the old segments and the write-ahead log.
 */

import { FILE_CHUNK_BYTES } from '../../base/limits.ts';
import {
  copyRecords,
  dataPath,
  diskBytes,
  indexPath,
  loadBase,
  type Offsets,
  type Position,
  removeFile,
  type Segment,
  STORE_DIRECTORY,
  syncIfDue,
} from './format.ts';
import { type Log, lastSegment, segmentAt } from './log.ts';
import type { LogFiles, RecordParts } from './log-files.ts';

/** A step copies more than the writer can append between two steps, so the copy catches up. */
const STEP_BYTES = 4 * FILE_CHUNK_BYTES;

export class Rewrite {
  readonly #parts: RecordParts;
  readonly #files: LogFiles;
  readonly #log: Log;
  readonly #target: Segment;
  #source: Segment;
  #copied: Offsets;

  constructor(parts: RecordParts, files: LogFiles, log: Log, from: Position) {
    this.#parts = parts;
    this.#files = files;
    this.#log = log;
    this.#target = files.replacementFrom(log, from);
    this.#source = log.segments[segmentAt(log, from.ordinal)] as Segment;
    this.#copied = from;
  }

  get remainingBytes(): number {
    return diskBytes(this.#log, this.#copied, this.#log.end);
  }

  /** True if a deletion or a later trim has dropped the segment that is being read. */
  get isObsolete(): boolean {
    const log = this.#log;
    if (log.isDeleted || !log.segments.includes(this.#source)) return true;
    return lastSegment(log).generation !== this.#source.generation;
  }

  /** Returns true once the new file has replaced the log's segments. Rejects if the disk is full or a file is corrupt. */
  async step(): Promise<boolean> {
    const { fileSystem, handles } = this.#parts;
    const [log, target] = [this.#log, this.#target];
    for (const from = this.#copied; diskBytes(log, from, this.#copied) < STEP_BYTES;) {
      const source = this.#source;
      const next = log.segments[log.segments.indexOf(source) + 1];
      const end = next === undefined ? log.written : await loadBase(handles, next);
      if (!target.exists) await this.#files.create(target);
      this.#copied = await copyRecords(handles, { source, target, from: this.#copied, end });
      await syncIfDue(handles, target);
      if (diskBytes(log, this.#copied, end) > 0) continue;
      if (next === undefined) {
        // A link that outlasted the file's own name in a power cut would look like an operator's file.
        await fileSystem.syncDirectory(STORE_DIRECTORY);
        await this.#files.insert(log, log.segments.length, target);
        return true;
      }
      this.#source = next;
    }
    return false;
  }

  async abandon(): Promise<void> {
    for (const path of [indexPath(this.#target), dataPath(this.#target)]) await removeFile(this.#parts, path);
  }
}
