/**
 * The file format of `bramble backup`:
 *
 *   "bramble backup 1\n"
 *   block: the state, a snapshot's payload (wire/peer-codec.ts); its manifest lists the records that follow
 *   for each log of the manifest, in its order, for each record: block
 *   block of 0 bytes: the end
 *   block := length u32 | bytes | CRC-32C of the bytes u32
 *   the block of a record with a time := 2^31 + length u32 | time u48 | bytes | CRC-32C of the time and the bytes u32
 *
 * Only the backup of a cluster at version 6 or above has records with a time.
 *
 * The file is created atomically: written under a temporary name, synced, then renamed. A truncated file lacks the
 * final empty block.
 *
 * If two backups write to the same path, the later one takes over the temporary name and the earlier one fails. A
 * backup interrupted by a signal removes its temporary file. After kill -9, the next backup to that path removes it.
 */

import { createReadStream, existsSync, fstatSync, lstatSync, statSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import process from 'node:process';
import { buffer as readAll } from 'node:stream/consumers';
import { StreamReader } from '../../core/base/byte-streams.ts';
import { Reader, Writer } from '../../core/base/bytes.ts';
import { crc32c } from '../../core/base/crc32c.ts';
import { RECORD_BYTES_MAX } from '../../core/base/limits.ts';
import type { TimedRecord } from '../../core/base/record-page.ts';
import type { Steps } from '../../core/base/steps.ts';
import { commitDraft, removeFile } from '../../core/node/durable-files.ts';
import { writeAll } from '../../core/storage/fs/descriptors.ts';
import type { SnapshotBytes } from '../../core/wire/peer-codec.ts';
import { CommandError, EXIT, wrongUsage } from '../../host/process/exit.ts';
import { BACKUP_MAGIC as MAGIC, readOrigin, supersedes } from './backup-origin.ts';

const CHUNK_BYTES = 1_048_576;
/** A backup starts a sync after this many bytes, so that the disk works while the next records arrive. */
const SYNC_AFTER_BYTES = 8 * CHUNK_BYTES;
const BLOCK_OVERHEAD_BYTES = 8;
/** Large enough for a state machine in which every table (keys, locks, sessions and so on) is at its size limit. */
const BLOCK_BYTES_MAX = 1_073_741_824;
const HAS_TIME = 0x8000_0000;
const TIME_BYTES = 6;
const TERMINATION_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/**
 * Throws unless `file` is safe to replace: absent, empty (as after `mktemp`), or a complete or partial backup of any
 * version.
 */
async function checkReplaceable(file: string, path: string): Promise<void> {
  const isFile = lstatSync(file, { throwIfNoEntry: false })?.isFile();
  // The rename would replace whatever is at `path`. Replacing /dev/stdout would affect the whole machine.
  if (isFile === false && file === path)
    throw wrongUsage(`Cannot write ${path}: it is a link, directory or device, not a regular file`);
  if (isFile !== true) return;
  const expected = MAGIC.subarray(0, 'bramble backup '.length);
  const head = await readAll(createReadStream(file, { end: expected.length - 1 })).catch((error: Error) => {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return new Uint8Array();
    throw wrongUsage(`Cannot write ${path}: cannot check that ${file} is a backup: ${error.message}`);
  });
  // After a power cut, a temporary file that was never synced may consist of zeros.
  if (head.every((byte, at) => byte === expected[at] || (byte === 0 && file !== path))) return;
  const subject = file === path ? 'it' : `its temporary file ${file}`;
  throw wrongUsage(
    `Cannot write ${path}: ${subject} exists and is not a bramble backup; delete it, or choose another name`,
  );
}

/**
 * Unless `draft` supersedes the backup at `path`, renames that to `path.CLUSTER_ID` and returns that name. Its cluster
 * may be lost, and this file its last backup. Only a later backup of that cluster replaces the renamed file.
 */
async function moveAside(path: string, draft: string): Promise<string | null> {
  const origin = existsSync(path) ? await readOrigin(path) : null;
  if (origin === null || supersedes(await readOrigin(draft), origin)) return null;
  for (let aside = `${path}.${origin.clusterId}`; ; aside += '.1') {
    if (existsSync(aside) && !supersedes(origin, await readOrigin(aside))) continue;
    commitDraft(path, aside);
    return aside;
  }
}

/** Syncs a file while it is written. A writer that outruns the disk waits, so that little unsynced data piles up. */
class BackgroundSyncs {
  readonly #file: FileHandle;
  #unsyncedBytes = 0;
  /** The kernel reports a failed write only once, so every sync must be awaited. */
  #pending = Promise.resolve();

  constructor(file: FileHandle) {
    this.#file = file;
  }

  async wrote(sizeBytes: number): Promise<void> {
    this.#unsyncedBytes += sizeBytes;
    if (this.#unsyncedBytes < SYNC_AFTER_BYTES) return;
    await this.#pending;
    this.#unsyncedBytes = 0;
    this.#pending = this.#file.datasync();
    this.#pending.catch(() => {});
  }

  async finish(): Promise<void> {
    await this.#pending;
    await this.#file.sync();
  }
}

/**
 * Writes a backup to `path`. `writeBlocks` gets two functions: `block` writes one block, and `restart` discards all blocks
 * written so far. Resolves to the new name of a backup that was moved aside from `path`, or null.
 */
export async function writeBackup(
  path: string,
  writeBlocks: (
    block: (bytes: Uint8Array | SnapshotBytes, timeMs?: number) => Promise<void>,
    restart: () => Promise<void>,
  ) => Promise<void>,
): Promise<string | null> {
  const temporary = `${path}.new`;
  await checkReplaceable(path, path);
  await checkReplaceable(temporary, path);
  // The temporary name may belong to a backup that was killed, or to one that is still running.
  const opening = Promise.resolve(temporary)
    .then(removeFile)
    .then(() => open(temporary, 'wx', 0o600));
  const ownsTemporaryName = ({ fd }: FileHandle): boolean =>
    statSync(temporary, { throwIfNoEntry: false })?.ino === fstatSync(fd).ino;
  const removeTemporary = (file: FileHandle): void => {
    if (ownsTemporaryName(file)) removeFile(temporary);
  };
  const onSignal = async (signal: NodeJS.Signals): Promise<void> => {
    await opening.then(removeTemporary).catch(() => {});
    process.kill(process.pid, signal);
  };
  for (const signal of TERMINATION_SIGNALS) process.once(signal, onSignal);
  const file = await opening.catch((error: Error) => {
    throw wrongUsage(`Cannot write ${path}: ${error.message}`);
  });
  try {
    // Windows cannot truncate a file that is open for appending, so each write states its position.
    let position = 0;
    const syncs = new BackgroundSyncs(file);
    const append = async (bytes: Uint8Array): Promise<void> => {
      await writeAll(file.fd, bytes, position);
      position += bytes.length;
      await syncs.wrote(bytes.length);
    };
    await append(MAGIC);
    // Batch small blocks, because one write per record would dominate the run time.
    const buffer = new Writer();
    const flush = (): Promise<void> => buffer.lend(append);
    const block = async (bytes: Uint8Array | SnapshotBytes, timeMs?: number): Promise<void> => {
      let checksum = writeBlockHead(buffer, bytes.length, timeMs);
      // The state may fill much of the memory, so copy it one chunk at a time.
      for (let offset = 0; offset < bytes.length; offset += CHUNK_BYTES) {
        const end = offset + CHUNK_BYTES;
        const part = bytes instanceof Uint8Array ? bytes.subarray(offset, end) : bytes.part(offset, end);
        checksum = crc32c(part, checksum);
        buffer.raw(part);
        if (buffer.size >= CHUNK_BYTES) await flush();
      }
      buffer.u32(checksum);
    };
    const restart = async (): Promise<void> => {
      buffer.clear(() => {});
      await file.truncate(MAGIC.length);
      position = MAGIC.length;
    };
    await writeBlocks(block, restart);
    await block(new Uint8Array());
    await flush();
    await syncs.finish();
    const aside = ownsTemporaryName(file) ? await moveAside(path, temporary) : null;
    if (!ownsTemporaryName(file)) {
      const problem = 'another backup to this file has started';
      throw new CommandError(`Cannot write ${path}: ${problem}; run one at a time`, EXIT.refused);
    }
    commitDraft(temporary, path);
    return aside;
  } catch (error) {
    removeTemporary(file);
    // Wrap only file system errors, such as a full disk. Other errors already have a clear message.
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    throw new CommandError(`Cannot write ${path}: ${(error as Error).message}`, EXIT.refused);
  } finally {
    for (const signal of TERMINATION_SIGNALS) process.off(signal, onSignal);
    await file.close();
  }
}

const timeBytes = Buffer.alloc(TIME_BYTES);

/** Returns the checksum so far. */
function writeBlockHead(buffer: Writer, length: number, timeMs: number | undefined): number {
  buffer.u32(timeMs === undefined ? length : HAS_TIME + length);
  if (timeMs === undefined) return 0;
  timeBytes.writeUIntLE(timeMs, 0, TIME_BYTES);
  buffer.raw(timeBytes);
  return crc32c(timeBytes);
}

/** Reads the blocks of a backup sequentially. */
export class BackupReader {
  readonly #path: string;
  readonly #file: FileHandle;
  readonly #chunk = new Uint8Array(CHUNK_BYTES);
  /** The part of the chunk that has not been returned yet. */
  #unread: Uint8Array = new Uint8Array();

  private constructor(path: string, file: FileHandle) {
    this.#path = path;
    this.#file = file;
  }

  static async open(path: string): Promise<BackupReader> {
    const file = await open(path, 'r').catch((error: Error) => {
      throw wrongUsage(`Cannot read ${path}: ${error.message}`);
    });
    const reader = new BackupReader(path, file);
    try {
      const magic = await reader.#readExactly(MAGIC.length);
      if (magic.every((byte, offset) => byte === MAGIC[offset])) return reader;
      throw reader.#corruptionError('it is not a bramble backup');
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  #corruptionError(problem: string): CommandError {
    return new CommandError(`Cannot restore from ${this.#path}: ${problem}`, EXIT.refused);
  }

  async #readExactly(size: number): Promise<Uint8Array> {
    const bytes = new Uint8Array(size);
    for (let filled = 0; filled < size;) {
      if (this.#unread.length === 0 && size - filled >= CHUNK_BYTES) {
        filled += await this.#read(bytes.subarray(filled));
        continue;
      }
      if (this.#unread.length === 0) this.#unread = this.#chunk.subarray(0, await this.#read(this.#chunk));
      const part = this.#unread.subarray(0, size - filled);
      bytes.set(part, filled);
      filled += part.length;
      this.#unread = this.#unread.subarray(part.length);
    }
    return bytes;
  }

  /** Returns how many bytes were read: at least one. */
  async #read(into: Uint8Array): Promise<number> {
    const { bytesRead } = await this.#file.read(into).catch((error: Error) => {
      throw wrongUsage(`Cannot read ${this.#path}: ${error.message}`);
    });
    if (bytesRead === 0) throw this.#corruptionError('it is truncated');
    return bytesRead;
  }

  /** Returns the bytes of the next block. An empty block marks the end of the file. */
  async block(bytesMax?: number): Promise<Uint8Array> {
    return (await this.record(bytesMax)).data;
  }

  /** Returns the next block with its time. */
  async record(bytesMax = RECORD_BYTES_MAX): Promise<TimedRecord> {
    const { size, hasTime } = await this.#readHead(bytesMax);
    const bytes = await this.#readExactly(hasTime ? TIME_BYTES + size : size);
    await this.#verify(crc32c(bytes));
    if (!hasTime) return { data: bytes, timeMs: undefined };
    const reader = new Reader(bytes);
    return { timeMs: reader.u32() + reader.u16() * 0x1_0000_0000, data: bytes.subarray(TIME_BYTES) };
  }

  /** Decodes the next block while it is read, since the state does not fit in memory beside its encoding. */
  async decodeBlock<T>(decode: (input: StreamReader) => Steps<T>): Promise<T> {
    const { size, hasTime } = await this.#readHead(BLOCK_BYTES_MAX);
    if (hasTime) throw this.#corruptionError('a block length is corrupt');
    const input = new StreamReader(size);
    const steps = decode(input);
    let step: IteratorResult<void, T> | undefined;
    let problem: string | undefined;
    let checksum = 0;
    for (let offset = 0; offset < size; offset += CHUNK_BYTES) {
      const chunk = await this.#readExactly(Math.min(CHUNK_BYTES, size - offset));
      checksum = crc32c(chunk, checksum);
      // Read on after a problem, because a wrong checksum explains it better.
      if (problem !== undefined) continue;
      input.push(chunk);
      try {
        while (step?.done !== true && !input.isStarved) step = steps.next();
      } catch (error) {
        problem = (error as Error).message;
      }
    }
    await this.#verify(checksum);
    if (step?.done === true) return step.value;
    throw new CommandError(`Cannot decode the state: ${problem ?? 'it is empty'}`, EXIT.refused);
  }

  async #readHead(bytesMax: number): Promise<{ readonly size: number; readonly hasTime: boolean }> {
    const head = new Reader(await this.#readExactly(BLOCK_OVERHEAD_BYTES / 2)).u32();
    const size = head % HAS_TIME;
    if (size > bytesMax) throw this.#corruptionError('a block length is corrupt');
    return { size, hasTime: head >= HAS_TIME };
  }

  async #verify(checksum: number): Promise<void> {
    if (new Reader(await this.#readExactly(BLOCK_OVERHEAD_BYTES / 2)).u32() !== checksum)
      throw this.#corruptionError('it does not match its checksum');
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}
