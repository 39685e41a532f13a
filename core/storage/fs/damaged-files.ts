/** Reads and writes files that may be missing or cut off, or have blocks that the disk cannot read. */

import { DamageError } from '../../base/errors.ts';
import { errorCode, type FileSystem, isMissing, type OpenFile, readRange, withFile } from './file-system.ts';

/** The kernel reads whole pages, so one bad sector makes this many bytes unreadable. */
export const BLOCK_BYTES = 4_096;

/** Opens files for reading. Implemented by `HandleCache`. */
export interface FileSource {
  use<T>(path: string, work: (file: OpenFile) => Promise<T>): Promise<T>;
}

/** Reads what the disk holds. The page cache may keep a good copy of a damaged block for months. */
export function uncachedFiles(fileSystem: FileSystem, folder = ''): FileSource {
  return { use: (path, work) => withFile(fileSystem, `${folder}${path}`, 'read-uncached', work) };
}

/** The disk cannot read a block, or a file system with checksums has found it corrupt. */
export function isUnreadable(error: unknown): boolean {
  const code = errorCode(error);
  return code === 'EIO' || code === 'EBADMSG' || code === 'EILSEQ';
}

/** Whether the error is that of an unreadable block, and not of a write to a disk that has failed. */
export function isFailedRead(error: unknown): error is Error {
  return isUnreadable(error) && (error as { readonly syscall?: string }).syscall === 'read';
}

export interface Part {
  readonly bytes: Uint8Array;
  /** Why the bytes are fewer than requested, and the offset from which the file may be readable again. */
  readonly gap: { readonly error: DamageError; readonly end: number } | null;
}

/** Reads `size` bytes at `at`, or as many of the first ones as can be read. */
export async function readPart(files: FileSource, path: string, at: number, size: number): Promise<Part> {
  const buffer = new Uint8Array(size);
  let count = 0;
  const stop = (problem: string, end = Number.POSITIVE_INFINITY): Part => ({
    bytes: buffer.subarray(0, count),
    gap: { error: new DamageError(problem, path, at + count), end },
  });
  const blockEnd = (): number => blockStart(at + count) + BLOCK_BYTES;
  try {
    await files.use(path, async (file) => {
      try {
        count = await file.read(buffer, at);
      } catch (error) {
        if (!isUnreadable(error)) throw error;
        // The error does not say which block has failed.
        for (let found = 1; found > 0 && count < size; count += found)
          found = await file.read(buffer.subarray(count, blockEnd() - at), at + count);
      }
    });
  } catch (error) {
    if (isMissing(error)) return stop('it is missing');
    if (isUnreadable(error)) return stop(`the disk cannot read it (${errorCode(error)})`, blockEnd());
    throw error;
  }
  return count < size ? stop('it is cut off') : { bytes: buffer, gap: null };
}

/** Reads bytes that must exist. Throws a DamageError otherwise. */
export async function readExactly(
  files: FileSource,
  path: string,
  at: number,
  size: number,
): Promise<Uint8Array> {
  const { bytes, gap } = await readPart(files, path, at, size);
  if (gap !== null) throw gap.error;
  return bytes;
}

function blockStart(offset: number): number {
  return offset - (offset % BLOCK_BYTES);
}

/**
 * Fills the blocks at these offsets with zeros if they cannot be read. The kernel must read a block to change a part of
 * it, so only a write of the whole block succeeds there, and lets the disk replace the sector. Returns true if there was
 * such a block.
 */
export async function clearUnreadable(
  file: OpenFile,
  fileBytes: number,
  offsets: readonly number[],
): Promise<boolean> {
  let isCleared = false;
  for (const start of new Set(offsets.map(blockStart))) {
    if (start < 0 || start >= fileBytes) continue;
    try {
      await readRange(file, start, BLOCK_BYTES);
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      try {
        await file.write(new Uint8Array(BLOCK_BYTES), start);
      } finally {
        // On a full disk, a part of the block may have been written.
        if (start + BLOCK_BYTES > fileBytes) await file.truncate(fileBytes);
      }
      isCleared = true;
    }
  }
  return isCleared;
}

/** The bytes [from, size) of a file, with their CRC-32C. */
export interface KnownBytes {
  readonly path: string;
  readonly from?: number;
  readonly size: number;
  readonly checksum: number;
}
