/**
 * Repairs a log's files in place. Only the worker (worker.ts) calls it.
 *
 * A record's place in the files follows from its offset and from the segment's header, so a copy from any server can be
 * written straight over the damage. A missing file is recreated empty, and is then damaged like any other.
 *
 * Invariant: every write puts the right bytes in their place, or zeros into a block that could not be read. So a power
 * cut at any step leaves every intact record intact.
 */

import { equalBytes } from '../../base/bytes.ts';
import type { RecordRun } from '../../base/record-page.ts';
import { BLOCK_BYTES, clearUnreadable, type FileSource, readPart } from '../fs/damaged-files.ts';
import { isNoSpace } from '../fs/file-system.ts';
import { unlessDamaged } from '../interface.ts';
import {
  dataPath,
  encodeHeader,
  encodePosition,
  hasValidHeader,
  indexOffset,
  indexPath,
  loadBase,
  newSegment,
  type Position,
  type Segment,
  STORE_DIRECTORY,
  syncSegment,
} from './format.ts';
import { type Log, lastSegment, locate, positionAt, segmentAt } from './log.ts';
import type { LogFiles, RecordParts } from './log-files.ts';
import { Entries, endOfRun, isIntactRun } from './runs.ts';

/** Bytes that belong at an offset of a segment's index. */
interface Patch {
  readonly at: number;
  readonly bytes: Uint8Array;
}

/** The entry that ends at `position`, without its time. The first record's is in the header instead. */
function positionPatch(segment: Segment, base: Position, position: Position): Patch[] {
  if (position.ordinal <= base.ordinal) return [];
  return [{ at: indexOffset(segment, base, position.ordinal - 1), bytes: encodePosition(position) }];
}

async function holds(source: FileSource, segment: Segment, { at, bytes }: Patch): Promise<boolean> {
  return equalBytes((await readPart(source, indexPath(segment), at, bytes.length)).bytes, bytes);
}

/** The segments that hold the retained records, or will hold the next one. */
function liveSegments(log: Log): Segment[] {
  return log.segments.slice(segmentAt(log, log.start)).filter(({ exists }) => exists);
}

export class RecordRepair {
  readonly #parts: RecordParts;
  readonly #files: LogFiles;

  constructor(parts: RecordParts, files: LogFiles) {
    this.#parts = parts;
    this.#files = files;
  }

  /** What an index lacks of the things that are known without a copy: its header, and the log's end. */
  async #missingPatches(source: FileSource, log: Log, segment: Segment, base: Position): Promise<Patch[]> {
    const hasHeader = await hasValidHeader(source, segment);
    const patches = hasHeader ? [] : [{ at: 0, bytes: encodeHeader(segment, base) }];
    // Without the last entry, the next record that is appended could not be verified.
    const [end] = segment === lastSegment(log) ? positionPatch(segment, base, log.written) : [];
    return end === undefined || (await holds(source, segment, end)) ? patches : [...patches, end];
  }

  /** Whether `restore` may have work. Changes nothing, so it may run beside the worker. */
  async needsRestoring(log: Log, source: FileSource): Promise<boolean> {
    for (const segment of liveSegments(log)) {
      const base = await unlessDamaged(loadBase(source, segment));
      if (base === null || (await this.#parts.fileSystem.status(dataPath(segment))) === null) return true;
      if ((await this.#missingPatches(source, log, segment, base)).length > 0) return true;
    }
    return false;
  }

  /** Repairs what needs no copy: missing files, headers, and the log's end. Returns true if it has changed a file. */
  async restore(log: Log, source: FileSource = this.#parts.handles): Promise<boolean> {
    const { damage, handles, logger } = this.#parts;
    let isChanged = false;
    for (const segment of liveSegments(log)) {
      const base = await unlessDamaged(loadBase(source, segment));
      const isRecreated = await this.#files.recreateMissing(log, segment);
      const patches = base === null ? [] : await this.#missingPatches(source, log, segment, base);
      const isPatched = base !== null && (await this.#patchIfSafe(log, segment, base, patches));
      if (base === null) this.#replaceIfEmpty(log, segment);
      if (!isRecreated && !isPatched) continue;
      segment.isSynced = false;
      await syncSegment(handles, segment);
      isChanged = true;
    }
    if (!isChanged) return false;
    logger.log('warn', 'restored a missing record file, or the header or end of an index', { log: log.name });
    damage.countRepairs(1);
    damage.suspect(log);
    return true;
  }

  /** A read error may pass, so an unreadable block with entries of retained records waits for their copy. */
  async #patchIfSafe(
    log: Log,
    segment: Segment,
    base: Position,
    patches: readonly Patch[],
  ): Promise<boolean> {
    const { handles } = this.#parts;
    const path = indexPath(segment);
    const isEmpty = log.start >= log.written.ordinal;
    const neededAt = isEmpty ? Infinity : indexOffset(segment, base, Math.max(log.start - 1, base.ordinal));
    let isPatched = false;
    for (const { at, bytes } of patches) {
      const { gap } = await readPart(handles, path, at, bytes.length);
      if (gap !== null && Number.isFinite(gap.end) && at + bytes.length + BLOCK_BYTES > neededAt) continue;
      await this.#overwrite(path, at, bytes);
      isPatched = true;
    }
    return isPatched;
  }

  /** A segment without a header can be replaced at once if it retains no record. */
  #replaceIfEmpty(log: Log, segment: Segment): void {
    if (segment !== lastSegment(log) || log.start < log.written.ordinal) return;
    log.segments = [...log.segments, this.#files.replacementFrom(log, log.written)];
    this.#files.changed.add(log);
  }

  /** Called after an append has failed. Returns true if damage to the files may explain that, and is out of its way. */
  async clearForAppend(log: Log): Promise<boolean> {
    const segment = lastSegment(log);
    const { base } = segment;
    if (base === null || !segment.exists) return false;
    const { ordinal, bytes } = log.written;
    const entryOffsets = [base.ordinal, ordinal - 1, ordinal].map((it) => indexOffset(segment, base, it));
    const isDataCleared = await this.#clear(dataPath(segment), [bytes - base.bytes]);
    const isIndexCleared = await this.#clear(indexPath(segment), entryOffsets);
    if (isDataCleared || isIndexCleared) this.#parts.damage.suspect(log);
    return (await this.restore(log)) || isDataCleared || isIndexCleared;
  }

  async #clear(path: string, offsets: readonly number[]): Promise<boolean> {
    const { fileSystem, handles } = this.#parts;
    const status = await fileSystem.status(path);
    return status !== null && handles.use(path, (file) => clearUnreadable(file, status.size, offsets));
  }

  async #overwrite(path: string, at: number, bytes: Uint8Array): Promise<void> {
    await this.#clear(path, [at, at + bytes.length - 1]);
    await this.#parts.handles.use(path, (file) => file.write(bytes, at));
  }

  /** Verifies a copy of retained records, and writes it durably. Returns false if it does not fit the log or the disk. */
  async install(log: Log, run: RecordRun): Promise<boolean> {
    const { handles } = this.#parts;
    const { before, count } = run;
    const { segment: present, to } = locate(log, { from: before.ordinal, to: before.ordinal + count });
    if (log.isDeleted || before.ordinal < log.start || to < before.ordinal + count) return false;
    if (!(await this.#belongs(log, present, run))) return false;
    let segment: Segment;
    try {
      await this.#files.recreateMissing(log, present);
      segment = present.base === null ? await this.#withHeader(log, present, run) : present;
      const base = segment.base as Position;
      await this.#overwrite(dataPath(segment), before.bytes - base.bytes, run.data);
      const entries = { at: indexOffset(segment, base, before.ordinal), bytes: run.entries };
      for (const { at, bytes } of [...positionPatch(segment, base, before), entries])
        await this.#overwrite(indexPath(segment), at, bytes);
    } catch (error) {
      if (isNoSpace(error)) return false;
      throw error;
    }
    segment.isSynced = false;
    await syncSegment(handles, segment);
    return true;
  }

  /** Whether the copy is intact, and agrees at both ends with the intact records beside it. */
  async #belongs(log: Log, segment: Segment, run: RecordRun): Promise<boolean> {
    const { handles, logger } = this.#parts;
    const { before } = run;
    const base = (await unlessDamaged(loadBase(handles, segment))) ?? before;
    if (before.ordinal < base.ordinal) return false;
    const agrees = async ({ ordinal, bytes, chain }: Position): Promise<boolean> => {
      const known = await unlessDamaged(positionAt(handles, log, ordinal));
      return known === null ? bytes < log.written.bytes : known.bytes === bytes && known.chain === chain;
    };
    const isIntact = isIntactRun(run, log.timing, base);
    if (isIntact && (await agrees(before)) && (await agrees(endOfRun(run, log.timing)))) return true;
    logger.log('warn', 'refused a copy of records that does not belong to the log', {
      log: log.name,
      from: before.ordinal,
    });
    return false;
  }

  /**
   * Returns a segment for the copy, in place of one whose header is lost. If that one provably began where the copy
   * does, it gets its header back. Otherwise nothing says where its records lie, and a new segment takes over.
   */
  async #withHeader(log: Log, segment: Segment, run: RecordRun): Promise<Segment> {
    const { fileSystem, handles } = this.#parts;
    const { before, count } = run;
    const last = new Entries(run, log.timing).offsetOf(count - 1);
    const lastEntry = {
      at: indexOffset(segment, before, before.ordinal) + last,
      bytes: run.entries.subarray(last),
    };
    if (
      before.ordinal === segment.first ||
      (segment.first === 0 && (await holds(handles, segment, lastEntry)))
    ) {
      await this.#overwrite(indexPath(segment), 0, encodeHeader(segment, before));
      segment.base = before;
      return segment;
    }
    const piece = newSegment({ ...segment, first: before.ordinal }, log.timing, before);
    await this.#files.create(piece);
    await fileSystem.syncDirectory(STORE_DIRECTORY);
    await this.#files.insert(log, log.segments.indexOf(segment) + 1, piece);
    this.#files.split(segment, piece);
    return piece;
  }
}
