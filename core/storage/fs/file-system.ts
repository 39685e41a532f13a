/**
 * The file operations that storage needs. The real implementation is in real-file-system.ts. Tests and the simulator
 * use one that fills up, fails, stalls or loses power.
 *
 * Invariants:
 * - Every call is asynchronous: the thread pool does the work, never the event loop.
 * - `write` writes everything or rejects. A rejected write may have left any part of its bytes in the file.
 * - A file's data is durable only after `sync` or `writeDurably` has returned, a name only after `syncDirectory` has.
 */

import { AssertionError } from '../../base/assert.ts';

/**
 * With 'read' and 'write' the file must exist. With 'create' it must not exist. 'replace' creates the file or empties
 * it. Every mode allows reading. 'read-uncached' is like 'read', but bypasses the page cache where that is possible.
 */
export type OpenMode = 'read' | 'read-uncached' | 'write' | 'create' | 'replace';

export interface OpenFile {
  /**
   * Fills `target` from `position` on. Returns the number of bytes read, which is smaller only at the end of the file.
   */
  read(target: Uint8Array, position: number): Promise<number>;
  write(bytes: Uint8Array, position: number): Promise<void>;
  /**
   * Writes these bytes and makes them durable, with no guarantee for the file's other writes. With `zerosUntil`, the
   * caller guarantees that the file holds zeros from `position` to that offset.
   */
  writeDurably(bytes: Uint8Array, position: number, zerosUntil?: number): Promise<void>;
  /** fdatasync(2): makes the data durable, and the metadata that is needed to read it. */
  sync(): Promise<void>;
  truncate(size: number): Promise<void>;
  close(): Promise<void>;
}

export interface FileStatus {
  readonly size: number;
  /** The device and inode numbers. They are equal for two names exactly if both are hard links to one file. */
  readonly identity: string;
  readonly type: 'file' | 'directory' | 'other';
}

export type KernelLock =
  | {
      readonly type: 'held';
      /** Removes the file, then releases the lock. */
      release(): Promise<void>;
    }
  /** Another open file holds the lock. It may belong to this process, to another user or to another container. */
  | { readonly type: 'taken' }
  /** The file system or this machine does not support such locks. */
  | { readonly type: 'impossible'; readonly problem: string };

/** Replaces the start time of a running process whose details are hidden from this user. */
export const START_HIDDEN = '?';
/** Replaces the start time if the system does not report it. Outside Linux it is followed by the start date. */
export const START_UNKNOWN = 'alive';

export interface FileSystem {
  open(path: string, mode: OpenMode): Promise<OpenFile>;
  /** The names in a directory, sorted. */
  list(path: string): Promise<string[]>;
  /** Null if the name does not exist. Does not follow symbolic links. */
  status(path: string): Promise<FileStatus | null>;
  /** Creates the directory and its parents. All are durable when this returns. Does nothing if the directory exists. */
  makeDirectory(path: string): Promise<void>;
  syncDirectory(path: string): Promise<void>;
  link(from: string, to: string): Promise<void>;
  symbolicLink(target: string, path: string): Promise<void>;
  readLink(path: string): Promise<string>;
  rename(from: string, to: string): Promise<void>;
  remove(path: string): Promise<void>;
  /** The bytes that this process may still write, and the size of the file system. */
  space(path: string): Promise<{ readonly freeBytes: number; readonly totalBytes: number }>;
  /** Creates the file if it is missing, and holds a kernel lock on it until `release` or process exit. Never blocks. */
  lock(path: string): Promise<KernelLock>;
  readonly processId: number;
  /**
   * Identifies a process despite pid reuse. On Linux: its start time, "@" and the boot id. Elsewhere: START_UNKNOWN and
   * its start date. Null if no such process is running.
   */
  processStart(processId: number): Promise<string | null>;
}

export function errorCode(error: unknown): string | null {
  const code = error instanceof Error ? (error as Error & { code?: unknown }).code : null;
  return typeof code === 'string' ? code : null;
}

/** The disk or this user's quota is full. This is the only error that is treated as transient. */
export function isNoSpace(error: unknown): boolean {
  const code = errorCode(error);
  return code === 'ENOSPC' || code === 'EDQUOT';
}

export function isMissing(error: unknown): boolean {
  return errorCode(error) === 'ENOENT';
}

export function asError(error: unknown): Error {
  return error instanceof Error ? error : new Error(String(error));
}

/** Returns a file system whose paths are relative to `directory`. `onWrite` receives the size of each write. */
export function rootedFileSystem(
  fileSystem: FileSystem,
  directory: string,
  onWrite: (bytes: number) => void,
): FileSystem {
  const resolvePath = (path: string) => (path === '.' ? directory : `${directory}/${path}`);
  return {
    async open(path, mode) {
      const file = await fileSystem.open(resolvePath(path), mode);
      return {
        read: (target, position) => file.read(target, position),
        write: (bytes, position) => {
          onWrite(bytes.length);
          return file.write(bytes, position);
        },
        writeDurably: (bytes, position, zerosUntil) => {
          onWrite(bytes.length);
          return file.writeDurably(bytes, position, zerosUntil);
        },
        sync: () => file.sync(),
        truncate: (size) => file.truncate(size),
        close: () => file.close(),
      };
    },
    list: (path) => fileSystem.list(resolvePath(path)),
    status: (path) => fileSystem.status(resolvePath(path)),
    makeDirectory: (path) => fileSystem.makeDirectory(resolvePath(path)),
    syncDirectory: (path) => fileSystem.syncDirectory(resolvePath(path)),
    link: (from, to) => fileSystem.link(resolvePath(from), resolvePath(to)),
    symbolicLink: (target, path) => fileSystem.symbolicLink(target, resolvePath(path)),
    readLink: (path) => fileSystem.readLink(resolvePath(path)),
    rename: (from, to) => fileSystem.rename(resolvePath(from), resolvePath(to)),
    remove: (path) => fileSystem.remove(resolvePath(path)),
    space: (path) => fileSystem.space(resolvePath(path)),
    lock: (path) => fileSystem.lock(resolvePath(path)),
    processId: fileSystem.processId,
    processStart: (processId) => fileSystem.processStart(processId),
  };
}

/**
 * A file system for inspection. It opens every file read-only, even in mode 'write', so that it works on a read-only
 * disk. Any modification throws an AssertionError.
 */
export function readOnlyFileSystem(fileSystem: FileSystem): FileSystem {
  const refuse = (): never => {
    throw new AssertionError('attempt to modify a read-only file system');
  };
  return {
    open: (path, mode) =>
      mode === 'create' || mode === 'replace' ? refuse() : fileSystem.open(path, 'read'),
    list: (path) => fileSystem.list(path),
    status: (path) => fileSystem.status(path),
    readLink: (path) => fileSystem.readLink(path),
    space: (path) => fileSystem.space(path),
    processId: fileSystem.processId,
    processStart: (processId) => fileSystem.processStart(processId),
    lock: refuse,
    makeDirectory: refuse,
    syncDirectory: refuse,
    link: refuse,
    symbolicLink: refuse,
    rename: refuse,
    remove: refuse,
  };
}

/** Opens a file for `use`, and closes it afterwards. */
export async function withFile<T>(
  fileSystem: FileSystem,
  path: string,
  mode: OpenMode,
  use: (file: OpenFile) => Promise<T>,
): Promise<T> {
  const file = await fileSystem.open(path, mode);
  try {
    return await use(file);
  } finally {
    await file.close();
  }
}

/** The result is shorter only at the end of the file. */
export async function readRange(file: OpenFile, start: number, length: number): Promise<Uint8Array> {
  const bytes = new Uint8Array(length);
  return bytes.subarray(0, await file.read(bytes, start));
}

/** Reads the whole file. */
export async function readWhole(fileSystem: FileSystem, path: string): Promise<Uint8Array> {
  const status = await fileSystem.status(path);
  return withFile(fileSystem, path, 'read', (file) => readRange(file, 0, status?.size ?? 0));
}

export async function removeIfPresent(fileSystem: FileSystem, path: string): Promise<void> {
  await fileSystem.remove(path).catch((error: unknown) => {
    if (!isMissing(error)) throw error;
  });
}

/**
 * Replaces a file atomically: writes a temporary file, syncs it, renames it and syncs the directory.
 *
 * After a crash, `path` holds either its previous contents or the complete new file. A temporary file may remain; the
 * next start removes or replaces it. After a "no space" error nothing has changed. `onRenamed` runs between the syncs.
 */
export async function writeAtomically(
  fileSystem: FileSystem,
  target: { readonly directory: string; readonly name: string },
  fill: (file: OpenFile) => Promise<void>,
  onRenamed?: () => void,
): Promise<void> {
  const path = target.directory === '.' ? target.name : `${target.directory}/${target.name}`;
  const temporary = `${path}${TEMPORARY_SUFFIX}`;
  try {
    await withFile(fileSystem, temporary, 'replace', async (file) => {
      await fill(file);
      await file.sync();
    });
    await fileSystem.rename(temporary, path);
  } catch (error) {
    // The partial file would occupy space that other writes are waiting for.
    await fileSystem.remove(temporary).catch(() => {});
    throw error;
  }
  onRenamed?.();
  try {
    await fileSystem.syncDirectory(target.directory);
  } catch (error) {
    // Wrap the error so that it does not look like "no space": the caller would assume that nothing has changed, but
    // the file is already renamed.
    throw new Error(`Cannot make the name ${path} durable: ${asError(error).message}`, { cause: error });
  }
}

export const TEMPORARY_SUFFIX = '.new';
