/**
 * Downloads saved files into a staging folder, and then moves them to their places.
 *
 * Invariants:
 * - Staged files are named by number, so a saved path reaches the file system only after the whole save is verified.
 * - Placing replaces no file, and creates the symbolic links last.
 * - It creates no device, and no setuid or setgid file.
 */

import {
  chmod,
  type FileHandle,
  lchown,
  lutimes,
  mkdir,
  open,
  rename,
  rmdir,
  symlink,
  unlink,
} from 'node:fs/promises';
import process from 'node:process';
import { STATE_FOLDER } from './exclusions.ts';
import { type Entry, ROOT } from './format.ts';
import { codeOf, forEach, type LocalFolder, parentOf, showPath } from './local-folder.ts';
import { makeStateFolder } from './markers.ts';
import type { Saved, Sink } from './replay.ts';

const STAGING = `${STATE_FOLDER}/incoming`;
/** What a user who may not give files away, or a file system without owners, responds with. */
const NOT_PERMITTED = ['EPERM', 'EINVAL', 'ENOTSUP'];

/** Deletes one of bramble's own folders. Unlike `rm`, it also deletes the content of a read-only folder. */
export async function removeTree(folder: LocalFolder, path: string): Promise<void> {
  const stats = await folder.stat(path);
  if (stats === null) return;
  if (!stats.isDirectory()) return unlink(folder.at(path));
  if (stats.dev !== (await folder.stat(STATE_FOLDER))?.dev)
    throw new Error(`${showPath(path)} is a mount point`);
  if ((stats.mode & 0o700) !== 0o700) await chmod(folder.at(path), 0o700);
  await forEach(await folder.children(path), (child) => removeTree(folder, child));
  await rmdir(folder.at(path));
}

export async function setAttributes(
  folder: LocalFolder,
  path: string,
  { type, mode, mtimeUs, uid, gid }: Pick<Entry, 'type' | 'mode' | 'mtimeUs' | 'uid' | 'gid'>,
): Promise<void> {
  const at = folder.at(path);
  const unlessForbidden = (call: Promise<void>, fallback?: () => Promise<void>): Promise<void> =>
    call.catch((error: unknown) =>
      NOT_PERMITTED.includes(codeOf(error)) ? fallback?.() : Promise.reject(error),
    );
  // The owner changes last, because only CAP_FOWNER may change the other attributes of another user's file.
  if (type !== 'link') {
    // A unit's sandbox forbids the setgid bit even on a folder.
    const plain = mode & 0o1777;
    await unlessForbidden(chmod(at, type === 'folder' ? mode & 0o3777 : plain), () =>
      unlessForbidden(chmod(at, plain)),
    );
  }
  // Node cuts a time to microseconds, and takes a negative number, but no such string, to mean now.
  const time = String((mtimeUs + Math.sign(mtimeUs) / 2) / 1e6);
  await unlessForbidden(lutimes(at, time, time));
  if (type === 'file' && uid === process.geteuid?.() && gid === process.getegid?.()) return;
  await unlessForbidden(lchown(at, uid, gid), () => unlessForbidden(lchown(at, -1, gid)));
}

export class Staging implements Sink {
  readonly #folder: LocalFolder;
  readonly #names = new Map<string, string>();
  #count = 0;
  /** Most writes go to the same file as the one before. */
  #open: { readonly path: string; readonly file: FileHandle } | null = null;

  constructor(folder: LocalFolder) {
    this.#folder = folder;
  }

  /** Discards what an earlier attempt has left. */
  async begin(): Promise<void> {
    await makeStateFolder(this.#folder);
    await this.discard();
    await mkdir(this.#folder.at(STAGING), 0o700);
  }

  async discard(): Promise<void> {
    await this.#close();
    this.#names.clear();
    await removeTree(this.#folder, STAGING);
  }

  async resize(path: string, size: number): Promise<void> {
    await (await this.#file(path)).truncate(size);
  }

  async write(path: string, at: number, data: Buffer): Promise<void> {
    const file = await this.#file(path);
    // On a full disk, only the write after a short one fails.
    for (let done = 0; done < data.length; )
      done += (await file.write(data, done, data.length - done, at + done)).bytesWritten;
  }

  async remove(path: string): Promise<void> {
    await this.#close();
    await unlink(this.#folder.at(this.#names.get(path) as string));
    this.#names.delete(path);
  }

  /** Moves the entries, in which a folder precedes its content, into place. `existing` has the folders that are there. */
  async place(entries: ReadonlyMap<string, Saved>, existing: ReadonlySet<string>): Promise<void> {
    const folder = this.#folder;
    await this.#close();
    const ofType = (type: Entry['type']): string[] =>
      [...entries].flatMap(([path, { entry }]) => (entry.type === type ? path : []));
    const apply = (path: string): Promise<void> => {
      const { entry } = entries.get(path) as Saved;
      const { users, groups } = folder.owners;
      // bramble itself must still be able to enter the folder.
      const mode = path === ROOT ? entry.mode | 0o700 : entry.mode;
      const owner = { uid: users.idOf(entry.user, entry.uid), gid: groups.idOf(entry.group, entry.gid) };
      return setAttributes(folder, path, { ...entry, mode, ...owner });
    };
    const [folders, files] = [ofType('folder'), ofType('file')];
    for (const path of folders) if (!existing.has(path)) await mkdir(folder.at(path), 0o700);
    await forEach(files, async (path) => {
      if (existing.has(parentOf(path)) && (await folder.stat(path)) !== null)
        throw new Error(
          `${showPath(path)} is a saved file, but something that bramble leaves in place has that name`,
        );
      await rename(folder.at(this.#names.get(path) as string), folder.at(path));
      await apply(path);
    });
    await forEach(ofType('link'), async (path) => {
      const { entry } = entries.get(path) as Saved;
      if (entry.type === 'link') await symlink(Buffer.from(entry.target, 'latin1'), folder.at(path));
      await apply(path);
    });
    for (const path of folders.toReversed()) await apply(path);
    await folder.sync([...files, ...folders]);
  }

  async #file(path: string): Promise<FileHandle> {
    if (this.#open?.path === path) return this.#open.file;
    await this.#close();
    const known = this.#names.get(path);
    const name = known ?? `${STAGING}/${this.#count++}`;
    const file = await open(this.#folder.at(name), known === undefined ? 'wx' : 'r+', 0o600);
    this.#names.set(path, name);
    this.#open = { path, file };
    return file;
  }

  async #close(): Promise<void> {
    const file = this.#open?.file;
    this.#open = null;
    await file?.close();
  }
}
