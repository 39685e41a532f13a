/** Describes each save of a chain: when it was made, what it had, and what it changed. */

import { crc32 } from 'node:zlib';
import { BLOCK_BYTES, blockCount, type Entry, HASH_BYTES, type Operation, type Saved } from './format.ts';
import { type Entries, type Logs, type Observer, replay, type SavePosition } from './replay.ts';

const CHANGED_PATHS_MAX = 100;

interface Changes {
  /** The files and links that the save added, changed or deleted, the largest change first, up to a limit. */
  readonly changed: readonly string[];
  readonly changedFiles: number;
  /** The size of the blocks that differ from the save before, and of what it deleted or cut off. */
  readonly changedBytes: number;
}

export interface Summary extends SavePosition, Changes {
  /** The time of the save on its holder's clock, in milliseconds since 1970. */
  readonly changedAt: number;
  /** A save written before 0.14.0 has no time, so it gets that of its latest modification. */
  readonly isEstimate: boolean;
  readonly isRestore: boolean;
  readonly files: number;
  readonly bytes: number;
}

/** Listing a long history would spend most of its time on SHA-256, and these only decide what is displayed. */
function checksumBlocks(data: Buffer): Buffer {
  const checksums = Buffer.alloc(blockCount(data.length) * HASH_BYTES);
  for (let at = 0; at < data.length; at += BLOCK_BYTES)
    checksums.writeUInt32BE(crc32(data.subarray(at, at + BLOCK_BYTES)), (at / BLOCK_BYTES) * HASH_BYTES);
  return checksums;
}

const isFile = (entry: Entry | undefined): boolean => entry !== undefined && entry.type !== 'folder';
const sizeOf = (entry: Entry | undefined): number => (entry?.type === 'file' ? entry.size : 0);
/** A database that is emptied and compacted has few new blocks, but must not look like a small change. */
const lostBytes = (old: Entry | undefined, entry: Entry | undefined): number =>
  Math.max(0, sizeOf(old) - sizeOf(entry));

/** The size of the blocks that differ; null if the entries are equal. Owners' numbers differ between nodes. */
function compare(old: Saved | undefined, { entry, hashes }: Saved): number | null {
  let bytes = 0;
  for (let at = 0; at < hashes.length; at += HASH_BYTES)
    if (
      old === undefined ||
      at >= old.hashes.length ||
      old.hashes.readUInt32BE(at) !== hashes.readUInt32BE(at)
    )
      bytes += BLOCK_BYTES;
  const traits = (each: Entry): string =>
    each.type === 'link' ? each.target : `${each.mode} ${each.type === 'file' && each.size}`;
  return bytes === 0 && old !== undefined && traits(old.entry) === traits(entry)
    ? null
    : Math.min(bytes, sizeOf(entry)) + lostBytes(old?.entry, entry);
}

/** A chain begins with the whole folder, so only a comparison with the chain before it shows what has changed. */
function findChanges(before: Entries, after: Entries): Map<string, number> {
  const changes = new Map<string, number>();
  for (const [path, { entry }] of before)
    if (isFile(entry) && !isFile(after.get(path)?.entry)) changes.set(path, sizeOf(entry));
  for (const [path, saved] of after) {
    const bytes = isFile(saved.entry) ? compare(before.get(path), saved) : null;
    if (bytes !== null) changes.set(path, bytes);
  }
  return changes;
}

function describeChanges(bytesByPath: ReadonlyMap<string, number>): Changes {
  const sorted = [...bytesByPath].sort(([, a], [, b]) => b - a);
  return {
    changed: sorted.slice(0, CHANGED_PATHS_MAX).map(([path]) => Buffer.from(path, 'latin1').toString()),
    changedFiles: sorted.length,
    changedBytes: sorted.reduce((sum, [, bytes]) => sum + bytes, 0),
  };
}

/** Collects the operations of one save. */
class Tally {
  readonly bytesByPath = new Map<string, number>();
  savedAt: number | null = null;
  isRestore = false;
  readonly #modifiedAt: number[] = [];

  add(operation: Operation, old: Entry | undefined): void {
    const { path } = operation;
    const entry = operation.type === 'put' ? operation.entry : undefined;
    if (isFile(old) || isFile(entry))
      this.bytesByPath.set(
        path,
        (this.bytesByPath.get(path) ?? 0) +
          (operation.type === 'write' ? operation.length : lostBytes(old, entry)),
      );
    if (entry !== undefined && entry.mtimeUs !== old?.mtimeUs)
      this.#modifiedAt.push(Math.floor(entry.mtimeUs / 1_000));
    if (operation.type === 'remove' && Number.isSafeInteger(operation.savedAt)) {
      this.savedAt = operation.savedAt as number;
      this.isRestore = operation.isRestore === true;
    }
  }

  /** A file that is dated in the future counts only if all are, as when the holder's clock was ahead. */
  estimate(): number | undefined {
    const times = this.#modifiedAt.sort((a, b) => a - b);
    const now = Date.now();
    return times.findLast((time) => time <= now) ?? times[0];
  }
}

export interface Summarized {
  /** Oldest first. */
  readonly saves: Summary[];
  /** Of the last save, with checksums in the place of hashes. */
  readonly entries: Entries;
}

/** `before` has the entries of the chain before this one. Without them, the first save has changed every file. */
export async function summarize(
  logs: Logs,
  name: string,
  last: SavePosition & { readonly savedAt?: number },
  before: Entries = new Map(),
): Promise<Summarized> {
  const { side, from } = last;
  const saves: Summary[] = [];
  let tally = new Tally();
  const observer: Observer = {
    hashBlocks: checksumBlocks,
    onOperation: (operation, old) => tally.add(operation, old),
    onSave(digest, { entries, files, bytes }) {
      const savedAt = tally.savedAt ?? (digest === last.digest ? last.savedAt : undefined);
      saves.push({
        side,
        from,
        digest,
        changedAt: savedAt ?? tally.estimate() ?? saves.at(-1)?.changedAt ?? 0,
        isEstimate: savedAt === undefined,
        isRestore: tally.isRestore,
        files,
        bytes,
        ...describeChanges(saves.length === 0 ? findChanges(before, entries) : tally.bytesByPath),
      });
      tally = new Tally();
    },
  };
  const { entries } = await replay(logs, name, last, {
    sink: null,
    signal: new AbortController().signal,
    observer,
  });
  return { saves, entries };
}
