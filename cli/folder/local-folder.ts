/**
 * Reads a folder on this node. Every call to the file system is asynchronous, because this process also renews the
 * lease. No descriptor stays open between saves, so the folder can be unmounted.
 *
 * Invariant: no symbolic link is followed, except in the folder's own path.
 */

import { createHash, hash } from 'node:crypto';
import * as fs from 'node:fs';
import { access, open, readdir, readlink } from 'node:fs/promises';
import process from 'node:process';
import { promisify } from 'node:util';
import { escapeControls } from '../../core/base/printable.ts';
import { shellWord } from '../parsing/paths.ts';
import { tryTool } from '../process/system-tool.ts';
import { compileExclusions, type IsExcluded, STATE_FOLDER } from './exclusions.ts';
import {
  CHUNK_BYTES,
  type Entry,
  FOLDER_BYTES_MAX,
  FOLDER_ENTRIES_MAX,
  hashBlocks,
  PATH_BYTES_MAX,
  ROOT,
} from './format.ts';
import { type Owners, readOwners } from './owners.ts';

const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = fs.constants;
/** Without O_NONBLOCK, opening a file that has become a FIFO would wait forever. */
const READ_FLAGS = O_RDONLY | O_NOFOLLOW | O_NONBLOCK;
const CONCURRENT_CALLS_MAX = 64;
/** For more paths, one sync of the whole file system is faster. */
const SINGLE_SYNCS_MAX = 64;

/** Costs half as much as the one in fs/promises. */
const lstat = promisify(fs.lstat);

export interface Item {
  readonly entry: Entry;
  /** Changes whenever the entry or its content does, with the exceptions that draft.ts covers. */
  readonly stamp: string;
  readonly inode: bigint;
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

/** A file was replaced or cut while it was read. */
export class ChangedError extends Error {
  override readonly name = 'ChangedError';
}

export const codeOf = (error: unknown): string => (error as NodeJS.ErrnoException).code ?? '';

/** Resolves to null if the path does not exist. */
export function unlessMissing<T>(call: Promise<T>): Promise<T | null> {
  return call.catch((error: unknown) => {
    if (['ENOENT', 'ENOTDIR'].includes(codeOf(error))) return null;
    throw error;
  });
}

/** Calls `step` for several items at once. After a failure, it rejects only when no call is in flight. */
export async function forEach<T>(items: readonly T[], step: (item: T) => Promise<unknown>): Promise<void> {
  for (let at = 0; at < items.length; at += CONCURRENT_CALLS_MAX) {
    const results = await Promise.allSettled(items.slice(at, at + CONCURRENT_CALLS_MAX).map(step));
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  }
}

export const childOf = (parent: string, name: string): string =>
  parent === ROOT ? name : `${parent}/${name}`;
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
function isSurelyReadable(entry: Entry): boolean {
  if (entry.type === 'link' || (entry.type === 'file' && entry.size === 0)) return true;
  const [user, needed] = [process.geteuid?.(), entry.type === 'folder' ? 0o500 : 0o400];
  return user === 0 || (entry.uid === user && (entry.mode & needed) === needed);
}

export class LocalFolder {
  /** The absolute path, without symbolic links. */
  readonly path: string;
  readonly isExcluded: IsExcluded;
  /** Identifies the patterns. */
  readonly exclusions: string | undefined;
  readonly owners: Owners;
  readonly #prefix: string;

  constructor(path: string, patterns: readonly string[], owners = readOwners()) {
    this.path = fs.realpathSync(path);
    this.isExcluded = compileExclusions(patterns);
    this.exclusions =
      patterns.length === 0 ? undefined : hash('sha256', patterns.toSorted().join()).slice(0, 16);
    this.owners = owners;
    this.#prefix = Buffer.from(this.path).toString('latin1');
  }

  /** The absolute form of a path in the folder. */
  at(path: string): Buffer {
    return Buffer.from(path === ROOT ? this.#prefix : `${this.#prefix}/${path}`, 'latin1');
  }

  stat(path: string): Promise<fs.Stats | null> {
    return unlessMissing(lstat(this.at(path)));
  }

  /** The paths in a folder, including the excluded ones. */
  async children(path: string): Promise<string[]> {
    return (await readdir(this.at(path), 'latin1')).map((name) => childOf(path, name));
  }

  /** Omits sockets, FIFOs and devices. Throws a LimitError if the folder is too large to save. */
  async list(signal?: AbortSignal): Promise<Listing> {
    const listing = Object.assign(new Map<string, Item>(), { unreadable: new Map<string, Entry>() });
    const exactly = (path: string) => lstat(this.at(path), { bigint: true });
    const root = await exactly(ROOT);
    if (!root.isDirectory()) throw new Error('it is no longer a folder');
    let bytes = 0;
    const add = async (path: string, stats: fs.BigIntStats | null): Promise<void> => {
      signal?.throwIfAborted();
      const entry = stats && (await this.#entryOf(path, stats));
      if (stats === null || entry === null) return;
      if (entry.type === 'folder' && stats.dev !== root.dev)
        throw new Error(`${showPath(path)} is another file system; exclude it`);
      if (path.length > PATH_BYTES_MAX) throw new Error(`a path has more than ${PATH_BYTES_MAX} bytes`);
      if (path !== ROOT && !isSurelyReadable(entry) && (await this.#isForbidden(path, entry)))
        return void listing.unreadable.set(path, entry);
      const stamp = `${stats.ino} ${stats.size} ${stats.mtimeNs} ${stats.ctimeNs}`;
      listing.set(path, { entry, stamp, inode: stats.ino });
      bytes += entry.type === 'file' ? entry.size : 0;
      if (bytes > FOLDER_BYTES_MAX)
        throw new LimitError(`it has more than ${FOLDER_BYTES_MAX / 2 ** 20} MiB`);
      if (listing.size > FOLDER_ENTRIES_MAX + 1)
        throw new LimitError(`it has more than ${FOLDER_ENTRIES_MAX.toLocaleString('en')} files and folders`);
    };
    await add(ROOT, root);
    // The loop also visits the entries that it adds.
    for (const [path, { entry }] of listing) {
      if (entry.type !== 'folder') continue;
      const children = (await unlessMissing(this.children(path))) ?? [];
      // Two services would restore and save each other's live files.
      const state = childOf(path, STATE_FOLDER);
      if (
        path !== ROOT &&
        children.includes(state) &&
        ((await this.stat(`${state}/state`)) ?? (await this.stat(`${state}/first`)))
      )
        throw new Error(`${showPath(path)} follows a service of its own; exclude it`);
      const included = children.filter((child) => !this.isExcluded(child));
      await forEach(included, async (child) => add(child, await unlessMissing(exactly(child))));
    }
    return listing;
  }

  /** The dot also requires the right to enter a folder. */
  #isForbidden(path: string, { type }: Entry): Promise<boolean> {
    return open(this.at(type === 'folder' ? `${path}/.` : path), READ_FLAGS).then(
      (file) => file.close().then(() => false),
      (error: unknown) => codeOf(error) === 'EACCES',
    );
  }

  async #entryOf(path: string, stats: fs.BigIntStats): Promise<Entry | null> {
    const [uid, gid] = [Number(stats.uid), Number(stats.gid)];
    const limitUs = Number.MAX_SAFE_INTEGER;
    const attributes = {
      mode: Number(stats.mode) & 0o7777,
      mtimeUs: Math.max(-limitUs, Math.min(limitUs, Number(stats.mtimeNs / 1_000n))),
      uid,
      gid,
      user: this.owners.users.nameOf(uid),
      group: this.owners.groups.nameOf(gid),
    };
    if (stats.isFile()) return { type: 'file', size: Number(stats.size), ...attributes };
    if (stats.isDirectory()) return { type: 'folder', ...attributes };
    const target = stats.isSymbolicLink() ? await unlessMissing(readlink(this.at(path), 'latin1')) : null;
    return target === null ? null : { type: 'link', target, ...attributes };
  }

  /** Reads a listed file in chunks. Throws a ChangedError if it has been replaced or cut since. */
  async *read(path: string, { entry, inode }: Item): AsyncGenerator<Buffer> {
    if (entry.type !== 'file' || entry.size === 0) return;
    const changed = (): Error => new ChangedError(`${showPath(path)} keeps changing while it is read`);
    const file = await open(this.at(path), READ_FLAGS).catch((error: unknown) => {
      throw ['ENOENT', 'ENOTDIR', 'ELOOP'].includes(codeOf(error)) ? changed() : error;
    });
    try {
      const stats = await file.stat({ bigint: true });
      if (!stats.isFile() || stats.ino !== inode) throw changed();
      for (let at = 0; at < entry.size; at += CHUNK_BYTES) {
        const chunk = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, entry.size - at));
        for (let filled = 0; filled < chunk.length; ) {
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
