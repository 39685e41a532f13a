/**
 * Reads a folder on this node. Every call to the file system is asynchronous, because this process also renews the
 * lease. No descriptor stays open between saves, so the folder can be unmounted.
 *
 * Invariant: no symbolic link is followed, except in the folder's own path.
 */

import { createHash, hash } from 'node:crypto';
import * as fs from 'node:fs';
import { access, open, readdir, readlink, rename, rm } from 'node:fs/promises';
import process from 'node:process';
import { promisify } from 'node:util';
import { escapeControls } from '../../core/base/printable.ts';
import { shellWord } from '../../host/parsing/paths.ts';
import { tryTool } from '../../host/process/system-tool.ts';
import {
  compileExclusions,
  databaseOf,
  type IsExcluded,
  JOURNAL_SUFFIX,
  type Presence,
  STATE_FOLDER,
} from './exclusions.ts';
import { codeOf, forEach, isMissing } from './file-calls.ts';
import {
  CHUNK_BYTES,
  type Entry,
  FOLDER_BYTES_MAX,
  FOLDER_ENTRIES_MAX,
  hashBlocks,
  NOT_ASCII,
  PATH_BYTES_MAX,
  ROOT,
} from './format.ts';
import { type Owners, readOwners } from './owners.ts';
import { childOf, type Found, walk } from './walk.ts';

const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = fs.constants;
/** Without O_NONBLOCK, opening a file that has become a FIFO would wait forever. */
export const READ_FLAGS = O_RDONLY | O_NOFOLLOW | O_NONBLOCK;
/** For more paths, one sync of the whole file system is faster. */
const SINGLE_SYNCS_MAX = 64;

/** Costs half as much as the one in fs/promises. */
const lstat = promisify(fs.lstat);

/** A folder as the owner has named it, with the patterns of --exclude. */
export interface Place {
  readonly path: string;
  readonly patterns: readonly string[];
}

export interface Item {
  readonly entry: Entry;
  /** Changes whenever the entry or its content does, with the exceptions that draft.ts covers. */
  readonly stamp: string;
}

/** By path. A folder comes before its content. */
export interface Listing extends ReadonlyMap<string, Item> {
  /** The files and folders that are left out, because this user may not read them. */
  readonly unreadable: ReadonlyMap<string, Entry>;
}

/** Of the unreadable paths, another user's folder stays in place at a restore, because only that user may move it. */
export const isImmovable = ({ type, uid }: Entry): boolean =>
  type === 'folder' && uid !== process.geteuid?.();

export class LimitError extends Error {
  override readonly name = 'LimitError';
}

/** Names the limit that a folder exceeds, or returns null. `entries` includes the folder itself. */
export function findExcess({
  bytes,
  entries,
}: {
  readonly bytes: number;
  readonly entries: number;
}): string | null {
  if (bytes > FOLDER_BYTES_MAX) return `it has more than ${FOLDER_BYTES_MAX / 2 ** 20} MiB`;
  return entries > FOLDER_ENTRIES_MAX + 1
    ? `it has more than ${FOLDER_ENTRIES_MAX.toLocaleString('en')} files and folders`
    : null;
}

/** A file was replaced or cut while it was read. */
export class ChangedError extends Error {
  override readonly name = 'ChangedError';
}

/** Resolves to null if the path does not exist. */
export function unlessMissing<T>(call: Promise<T>): Promise<T | null> {
  return call.catch((error: unknown) => {
    if (isMissing(error)) return null;
    throw error;
  });
}

export const parentOf = (path: string): string => path.slice(0, Math.max(0, path.lastIndexOf('/')));
export const showPath = (path: string): string =>
  `"${escapeControls(Buffer.from(path, 'latin1').toString())}"`;

export function fingerprintOf(listing: ReadonlyMap<string, Pick<Item, 'entry' | 'stamp'>>): string {
  const digest = createHash('sha256');
  for (const path of [...listing.keys()].sort()) {
    const { entry, stamp } = listing.get(path) as Item;
    digest.update(`${path}\0${entry.type === 'folder' ? '' : stamp}\0`);
  }
  return digest.digest('hex').slice(0, 32);
}

/** Spares nearly all entries a system call. An empty file is never opened. */
function isSurelyReadable(entry: Found, user: number | undefined): boolean {
  if (entry.type === 'link' || (entry.type === 'file' && entry.size === 0)) return true;
  const needed = entry.type === 'folder' ? 0o500 : 0o400;
  const wanted = entry.uid === user ? needed : (needed >> 3) | (needed >> 6);
  return user === 0 || (entry.mode & wanted) === wanted;
}

export class LocalFolder {
  /** The absolute path, without symbolic links. */
  readonly path: string;
  /** By the patterns alone; see `excludes`. */
  readonly isExcluded: IsExcluded;
  /** Identifies the patterns. */
  readonly exclusions: string | undefined;
  #owners: Owners | undefined;
  readonly #prefix: string;

  constructor(path: string, patterns: readonly string[], owners?: Owners) {
    this.path = fs.realpathSync(path);
    this.isExcluded = compileExclusions(patterns);
    this.exclusions =
      patterns.length === 0 ? undefined : hash('sha256', patterns.toSorted().join()).slice(0, 16);
    this.#owners = owners;
    this.#prefix = Buffer.from(this.path).toString('latin1');
  }

  /** They are read at their first use, because a standby opens its folder for every check. */
  get owners(): Owners {
    this.#owners ??= readOwners();
    return this.#owners;
  }

  /** The absolute form of a path in the folder. A string is cheaper, but cannot have arbitrary bytes. */
  at(path: string): Buffer | string {
    if (path === ROOT) return this.path;
    return NOT_ASCII.test(path) ? Buffer.from(`${this.#prefix}/${path}`, 'latin1') : `${this.path}/${path}`;
  }

  stat(path: string): Promise<fs.Stats | null> {
    return unlessMissing(lstat(this.at(path)));
  }

  /** The paths in a folder, including the excluded ones. */
  async children(path: string): Promise<string[]> {
    return (await readdir(this.at(path), 'latin1')).map((name) => childOf(path, name));
  }

  async find(path: string): Promise<Presence> {
    const stats = await this.stat(path);
    return stats === null ? 'missing' : stats.isFile() ? 'file' : 'other';
  }

  /** Whether this path stays on the node. A journal of SQLite does so exactly if its database does. */
  async excludes(path: string): Promise<boolean> {
    return this.isExcluded((await databaseOf(path, (each) => this.find(each))) ?? path);
  }

  /** Omits sockets, FIFOs and devices. Throws a LimitError if the folder is too large to save. */
  async list(signal?: AbortSignal): Promise<Listing> {
    const listing = Object.assign(new Map<string, Item>(), { unreadable: new Map<string, Entry>() });
    const user = process.geteuid?.();
    let device: string | undefined;
    let bytes = 0;
    const add = (found: Found, target = ''): boolean => {
      const { path, type, stamp } = found;
      device ??= found.device;
      if (type === 'folder' && found.device !== device)
        throw new Error(`${showPath(path)} is another file system; exclude it`);
      if (path.length > PATH_BYTES_MAX) throw new Error(`a path has more than ${PATH_BYTES_MAX} bytes`);
      listing.set(path, { entry: this.#entryOf(found, target), stamp });
      bytes += type === 'file' ? found.size : 0;
      const excess = findExcess({ bytes, entries: listing.size });
      if (excess !== null) throw new LimitError(excess);
      return true;
    };
    const examine = async (found: Found): Promise<boolean> => {
      const { path } = found;
      // Two services would restore and save each other's live files.
      if (isInnerState(path) && ((await this.stat(`${path}/state`)) ?? (await this.stat(`${path}/first`))))
        throw new Error(`${showPath(parentOf(path))} follows a service of its own; exclude it`);
      if (await this.excludes(path)) return false;
      if (found.type === 'link') {
        const target = await unlessMissing(readlink(this.at(path), 'latin1'));
        return target !== null && add(found, target);
      }
      if (path === ROOT || isSurelyReadable(found, user) || !(await this.#isForbidden(found)))
        return add(found);
      listing.unreadable.set(path, this.#entryOf(found, ''));
      return false;
    };
    const isInnerState = (path: string): boolean => path.endsWith(`/${STATE_FOLDER}`);
    const isUnusual = (path: string): boolean => isInnerState(path) || JOURNAL_SUFFIX.test(path);
    const visit = (found: Found): boolean | Promise<boolean> => {
      signal?.throwIfAborted();
      if (found.type === 'special') return false;
      const isPlain = found.type !== 'link' && isSurelyReadable(found, user) && !isUnusual(found.path);
      return isPlain ? add(found) : examine(found);
    };
    await walk(this, ROOT, visit, (path) => this.isExcluded(path) && !isUnusual(path));
    if (listing.get(ROOT)?.entry.type !== 'folder') throw new Error('it is missing, or no longer a folder');
    return listing;
  }

  /** The dot also requires the right to enter a folder. */
  #isForbidden({ path, type }: Found): Promise<boolean> {
    return open(this.at(type === 'folder' ? `${path}/.` : path), READ_FLAGS).then(
      (file) => file.close().then(() => false),
      (error: unknown) => codeOf(error) === 'EACCES',
    );
  }

  #entryOf({ type, size, mode, mtimeUs, uid, gid }: Found, target: string): Entry {
    const user = this.owners.users.nameOf(uid);
    const group = this.owners.groups.nameOf(gid);
    if (type === 'file') return { type, size, mode, mtimeUs, uid, gid, user, group };
    const attributes = { mode, mtimeUs, uid, gid, user, group };
    return type === 'link' ? { type, target, ...attributes } : { type: 'folder', ...attributes };
  }

  /** Reads a listed file in chunks. Throws a ChangedError if it has been replaced or cut since. */
  async *read(
    path: string,
    { entry, stamp }: Item,
    allocate: (bytes: number) => Buffer = Buffer.allocUnsafe,
  ): AsyncGenerator<Buffer> {
    if (entry.type !== 'file' || entry.size === 0) return;
    const changed = (): Error => new ChangedError(`${showPath(path)} keeps changing while it is read`);
    const file = await open(this.at(path), READ_FLAGS).catch((error: unknown) => {
      throw ['ENOENT', 'ENOTDIR', 'ELOOP'].includes(codeOf(error)) ? changed() : error;
    });
    try {
      const stats = await file.stat({ bigint: true });
      if (!stats.isFile() || !stamp.startsWith(`${stats.ino} `)) throw changed();
      for (let at = 0; at < entry.size; at += CHUNK_BYTES) {
        const chunk = allocate(Math.min(CHUNK_BYTES, entry.size - at));
        for (let filled = 0; filled < chunk.length;) {
          const { bytesRead } = await file.read(chunk, filled, chunk.length - filled, at + filled);
          if (bytesRead === 0) throw changed();
          filled += bytesRead;
        }
        yield chunk;
      }
    } finally {
      await file.close();
    }
  }

  /** Whether a listed file has the blocks with these hashes. False if it cannot be read. */
  async hasContent(path: string, item: Item, hashes: Buffer): Promise<boolean> {
    let at = 0;
    try {
      for await (const chunk of this.read(path, item)) {
        const actual = hashBlocks(chunk);
        if (!actual.equals(hashes.subarray(at, at + actual.length))) return false;
        at += actual.length;
      }
    } catch {
      return false;
    }
    return at === hashes.length;
  }

  /** Why a restore could not set these files aside; null if it can. */
  async findObstacle(listing: Listing): Promise<string | null> {
    const user = process.geteuid?.();
    for (const [path, { entry }] of listing) {
      if (entry.type !== 'folder' || user === 0 || entry.uid === user) continue;
      if (
        await access(this.at(path), fs.constants.W_OK).then(
          () => false,
          () => true,
        )
      )
        return this.describeObstacle(path);
    }
    return null;
  }

  describeObstacle(path: string): string {
    return `${showPath(path)} belongs to another user, so a restore could not replace it. Run: ${this.chownCommand()}`;
  }

  /** The command that gives all files to this user. */
  chownCommand(): string {
    const user = process.geteuid?.() ?? 0;
    return `sudo chown -R ${this.owners.users.nameOf(user) ?? user} ${shellWord(this.path)}`;
  }

  /** Renames a file or folder durably. */
  async rename(from: string, to: string): Promise<void> {
    await rename(this.at(from), this.at(to));
    await this.sync([...new Set([from, to].map(parentOf))]);
  }

  /** Removes a file durably. */
  async remove(path: string): Promise<void> {
    await rm(this.at(path));
    await this.sync([parentOf(path)]);
  }

  /** Makes these files and folders durable. One that is gone needs no sync. */
  async sync(paths: readonly string[]): Promise<void> {
    const syncAll = async (): Promise<boolean> =>
      process.platform === 'linux' && (await tryTool('sync', ['-f', this.path])).problem === null;
    if (paths.length > SINGLE_SYNCS_MAX && (await syncAll())) return;
    await forEach(paths, async (path) => {
      const file = await unlessMissing(open(this.at(path), READ_FLAGS));
      await file?.sync().finally(() => file.close());
    }).catch(async (error: unknown) => {
      if (codeOf(error) !== 'EACCES' || !(await syncAll())) throw error;
    });
  }

  /** Differs after the folder was unmounted, or deleted and created again. Without statx(2), also after any change. */
  async identity(): Promise<string | null> {
    const stats = await this.stat(ROOT);
    return stats === null ? null : `${stats.dev} ${stats.ino} ${stats.birthtimeMs}`;
  }
}
