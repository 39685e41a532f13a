/**
 * The real FileSystem, on top of `node:fs`. Storage touches a disk only through this file, descriptors.ts,
 * uncached-read.ts and flock.ts.
 *
 * Invariants:
 * - Every call is asynchronous: the thread pool does the work, never the event loop.
 * - When `makeDirectory` returns, the names that it created are durable.
 */

import fs from 'node:fs';
import { dirname, resolve } from 'node:path';
import { processStart } from '../directory/process-start.ts';
import { SectorWriter } from '../wal/sector-writer.ts';
import { closeDescriptor, fromCallback, openDescriptor, writeAll } from './descriptors.ts';
import { diskSpace } from './disk-space.ts';
import { errorCode, type FileSystem, isMissing, type OpenFile } from './file-system.ts';
import { lockFile } from './flock.ts';
import { readUncached } from './uncached-read.ts';

const FLAGS = { read: 'r', 'read-uncached': 'r', write: 'r+', create: 'wx+', replace: 'w+' } as const;

class RealFile implements OpenFile {
  protected readonly path: string;
  readonly #descriptor: number;
  /** The same file, opened so that a write returns only when it is durable (O_DSYNC, open(2)). */
  #dsyncDescriptor: Promise<number> | null = null;
  /** Undefined: not opened yet. Null: the disk or its file system does not support direct I/O. */
  #sectorWriter: SectorWriter | null | undefined;

  constructor(path: string, descriptor: number) {
    this.path = path;
    this.#descriptor = descriptor;
  }

  async read(target: Uint8Array, position: number): Promise<number> {
    let done = 0;
    while (done < target.length) {
      const at = done;
      const bytesRead = await fromCallback<number>((end) =>
        fs.read(this.#descriptor, target, at, target.length - at, position + at, end),
      );
      if (bytesRead === 0) break;
      done += bytesRead;
    }
    return done;
  }

  write(bytes: Uint8Array, position: number): Promise<void> {
    return writeAll(this.#descriptor, bytes, position);
  }

  /** Needs one round trip to the thread pool instead of two. O_DSYNC is as strong as fdatasync only on Linux. */
  async writeDurably(bytes: Uint8Array, position: number, zerosUntil = position): Promise<void> {
    if (zerosUntil > position && (await this.#writeSectors(bytes, { position, zerosUntil }))) return;
    if (process.platform !== 'linux') {
      await this.write(bytes, position);
      return this.sync();
    }
    const { O_RDWR, O_DSYNC } = fs.constants;
    this.#dsyncDescriptor ??= openDescriptor(this.path, O_RDWR | O_DSYNC).catch((error) => {
      this.#dsyncDescriptor = null;
      throw error;
    });
    await writeAll(await this.#dsyncDescriptor, bytes, position);
  }

  async #writeSectors(
    bytes: Uint8Array,
    range: { readonly position: number; readonly zerosUntil: number },
  ): Promise<boolean> {
    if (this.#sectorWriter === undefined) this.#sectorWriter = await SectorWriter.open(this.path);
    if (this.#sectorWriter === null) return false;
    return this.#sectorWriter.write(bytes, range, (target, position) => this.read(target, position));
  }

  sync(): Promise<void> {
    return fromCallback((done) => fs.fdatasync(this.#descriptor, done));
  }

  truncate(size: number): Promise<void> {
    return fromCallback((done) => fs.ftruncate(this.#descriptor, size, done));
  }

  async close(): Promise<void> {
    const durable = this.#dsyncDescriptor;
    if (durable !== null) await closeDescriptor(await durable);
    await this.#sectorWriter?.close();
    await closeDescriptor(this.#descriptor);
  }
}

class UncachedFile extends RealFile {
  override async read(target: Uint8Array, position: number): Promise<number> {
    return (await readUncached(this.path, target, position)) ?? super.read(target, position);
  }
}

async function syncDirectory(path: string): Promise<void> {
  const descriptor = await openDescriptor(path, 'r');
  try {
    await fromCallback((done) => fs.fsync(descriptor, done));
  } finally {
    await closeDescriptor(descriptor);
  }
}

/**
 * The same permissions as the data directory of the systemd service. Client data is stored unencrypted, and the machine
 * may have other users.
 */
const DIRECTORY_MODE = 0o750;

/** Calls run in turn. Otherwise one could find another's directory, and return before that is durable. */
let lastMakeDirectory: Promise<void> = Promise.resolve();

/**
 * Creates a directory and its parents, durably. An existing directory keeps its permissions. Node's recursive mkdir is
 * avoided because it loops forever where nothing can be created, such as under /proc.
 *
 * @throws the system's error if a directory cannot be created, or if the path exists and is not a directory
 */
export function makeDirectory(path: string): Promise<void> {
  const made = lastMakeDirectory.then(() => makeWithParents(path));
  lastMakeDirectory = made.catch(() => {});
  return made;
}

async function makeWithParents(path: string): Promise<void> {
  const parent = dirname(resolve(path));
  try {
    await fs.promises.mkdir(path, DIRECTORY_MODE).catch(async (error) => {
      if (!isMissing(error) || parent === resolve(path)) throw error;
      // Another process may create the parent at any moment, so only the second attempt decides.
      await makeWithParents(parent);
      await fs.promises.mkdir(path, DIRECTORY_MODE);
    });
  } catch (error) {
    if (errorCode(error) === 'EEXIST' && (await fs.promises.stat(path)).isDirectory()) return;
    throw error;
  }
  await syncDirectory(parent);
}

export const realFileSystem: FileSystem = {
  async open(path, mode) {
    const descriptor = await openDescriptor(path, FLAGS[mode]);
    return mode === 'read-uncached' ? new UncachedFile(path, descriptor) : new RealFile(path, descriptor);
  },
  async list(path) {
    return (await fs.promises.readdir(path)).sort();
  },
  async status(path) {
    try {
      const status = await fs.promises.lstat(path, { bigint: true });
      return {
        size: Number(status.size),
        identity: `${status.dev}:${status.ino}`,
        type: status.isFile() ? 'file' : status.isDirectory() ? 'directory' : 'other',
      };
    } catch (error) {
      if (isMissing(error)) return null;
      throw error;
    }
  },
  makeDirectory,
  syncDirectory,
  link: (from, to) => fs.promises.link(from, to),
  symbolicLink: (target, path) => fs.promises.symlink(target, path),
  readLink: (path) => fs.promises.readlink(path),
  rename: (from, to) => fs.promises.rename(from, to),
  remove: (path) => fs.promises.unlink(path),
  space: async (path) => diskSpace(await fs.promises.statfs(path)),
  lock: lockFile,
  processId: process.pid,
  processStart,
};
