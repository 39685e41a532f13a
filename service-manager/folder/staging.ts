/**
 * Downloads saved files into a staging folder, and then moves them to their places.
 *
 * Invariants:
 * - Staged files are named by number, so a saved path reaches the file system only after the whole save is verified.
 * - Placing replaces no file, and creates the symbolic links last.
 * - It creates no device, and no setuid or setgid file.
 */

import { hash } from 'node:crypto';
import { chmod, type FileHandle, mkdir, open, symlink, unlink } from 'node:fs/promises';
import process from 'node:process';
import { readMounts } from '../../host/linux/mounts.ts';
import { STATE_FOLDER } from './exclusions.ts';
import { callEach, forEach, tryEach } from './file-calls.ts';
import { BATCH_BYTES, CHUNK_BYTES, type Entry, ROOT, type Saved } from './format.ts';
import { type LocalFolder, parentOf, showPath } from './local-folder.ts';
import { makeStateFolder } from './markers.ts';
import type { Sink } from './replay.ts';
import { byDepth, walk } from './walk.ts';

export const STAGING = `${STATE_FOLDER}/incoming`;
/** What a user who may not give files away, or a file system without owners, responds with. */
const NOT_PERMITTED = ['EPERM', 'EINVAL', 'ENOTSUP'];

/** Only this list shows a bind mount, which has the device of the files around it. It is empty outside Linux. */
const listMountPoints = (): string[] => readMounts().map(({ mountPoint }) => mountPoint);

/** Deletes one of bramble's own folders. Unlike `rm`, it also deletes the content of a read-only folder. */
export async function removeTree(folder: LocalFolder, path: string): Promise<void> {
  const mount = listMountPoints().find((point) => `${point}/`.startsWith(`${folder.at(path)}/`));
  if (mount !== undefined) throw new Error(`${JSON.stringify(mount)} is a mount point`);
  const folders: string[] = [];
  const others: string[] = [];
  const device = (await folder.stat(STATE_FOLDER))?.dev;
  await walk(folder, path, (found) => {
    (found.type === 'folder' ? folders : others).push(found.path);
    if (found.type !== 'folder') return false;
    if (Number(found.device) !== device) throw new Error(`${showPath(found.path)} is a mount point`);
    return (found.mode & 0o700) === 0o700 || chmod(folder.at(found.path), 0o700).then(() => true);
  });
  await callEach('unlink', others, (each) => [folder.at(each)]);
  for (const level of byDepth(folders).reverse()) await callEach('rmdir', level, (each) => [folder.at(each)]);
}

type Attributes = Pick<Entry, 'type' | 'mode' | 'mtimeUs' | 'uid' | 'gid'> & { readonly path: string };

export async function setAttributes(folder: LocalFolder, all: readonly Attributes[]): Promise<void> {
  /** Resolves to those for which the call is not permitted. */
  const set = (
    call: 'chmod' | 'lutimes' | 'lchown',
    some: readonly Attributes[],
    values: (one: Attributes) => unknown[],
  ) => callEach(call, some, (one) => [folder.at(one.path), ...values(one)], NOT_PERMITTED);
  const withModes = all.filter(({ type }) => type !== 'link');
  // A unit's sandbox forbids the setgid bit even on a folder.
  const refused = await set('chmod', withModes, ({ type, mode }) => [
    mode & (type === 'folder' ? 0o3777 : 0o1777),
  ]);
  await set('chmod', refused, ({ mode }) => [mode & 0o1777]);
  await set('lutimes', all, ({ mtimeUs }) => {
    // Node cuts a time to microseconds, and takes a negative number, but no such string, to mean now.
    const time = String((mtimeUs + Math.sign(mtimeUs) / 2) / 1e6);
    return [time, time];
  });
  // The owner changes last, because only CAP_FOWNER may change the other attributes of another user's file.
  const user = process.geteuid?.();
  const group = process.getegid?.();
  const foreign = all.filter(({ type, uid, gid }) => type !== 'file' || uid !== user || gid !== group);
  await set('lchown', await set('lchown', foreign, ({ uid, gid }) => [uid, gid]), ({ gid }) => [-1, gid]);
}

export class Staging implements Sink {
  readonly #folder: LocalFolder;
  readonly #names = new Map<string, string>();
  #count = 0;
  /** Small new files, which are written together. */
  readonly #batch = new Map<string, Buffer>();
  #batchBytes = 0;
  /** The previous batch, which is written while the next one is received. */
  #writing: Promise<unknown> = Promise.resolve();
  /** Most writes go to the same file as the one before. */
  #open: { readonly path: string; readonly file: FileHandle } | null = null;

  constructor(folder: LocalFolder) {
    this.#folder = folder;
  }

  async discard(): Promise<void> {
    this.#names.clear();
    this.#batch.clear();
    await removeTree(this.#folder, STAGING);
  }

  async resize(path: string, size: number): Promise<void> {
    if (this.#batchBytes >= BATCH_BYTES || (size > CHUNK_BYTES && this.#batch.has(path))) await this.#flush();
    if (size > CHUNK_BYTES || this.#names.has(path)) return (await this.#file(path)).truncate(size);
    const content = Buffer.alloc(size);
    this.#batch.get(path)?.copy(content);
    this.#batch.set(path, content);
    this.#batchBytes += size;
  }

  async write(path: string, at: number, data: Buffer): Promise<void> {
    const content = this.#batch.get(path);
    if (content !== undefined) return void data.copy(content, at);
    const file = await this.#file(path);
    // On a full disk, only the write after a short one fails.
    for (let done = 0; done < data.length;)
      done += (await file.write(data, done, data.length - done, at + done)).bytesWritten;
  }

  async remove(path: string): Promise<void> {
    if (this.#batch.delete(path)) return;
    await this.#close();
    await unlink(this.#folder.at(this.#names.get(path) as string));
    this.#names.delete(path);
  }

  /** Runs `download` into an empty staging folder. When this resolves, all its files have found room on the disk. */
  async receive<T>(download: (sink: Sink) => Promise<T>): Promise<T> {
    await makeStateFolder(this.#folder);
    await this.discard();
    await mkdir(this.#folder.at(STAGING), 0o700);
    return this.receiveMore(download);
  }

  /** Adds to the staged files. However it ends, no write is in flight and no file is open afterwards. */
  async receiveMore<T>(download: (sink: Sink) => Promise<T>): Promise<T> {
    try {
      const result = await download(this);
      await this.#flush();
      await this.#writing;
      return result;
    } finally {
      this.#writing = this.#writing.catch(() => {});
      await this.#close();
    }
  }

  /** Differs after a staged file was changed, replaced or deleted. */
  async fingerprint(): Promise<string> {
    const paths = [...this.#names.values()].map((name) => this.#folder.at(name));
    const lines = await tryEach<string>('lstat', paths, { bigint: true });
    if (lines.some((line) => line instanceof Error)) throw new Error('a downloaded file is missing');
    return hash('sha256', lines.join());
  }

  sync(): Promise<void> {
    return this.#folder.sync([...this.#names.values()]);
  }

  /** Moves the entries, in which a folder precedes its content, into place. `existing` has the folders that are there. */
  async place(
    entries: ReadonlyMap<string, Saved>,
    existing: ReadonlySet<string>,
    { users, groups } = this.#folder.owners,
  ): Promise<void> {
    const folder = this.#folder;
    const ofType = (type: Entry['type']): string[] =>
      [...entries].flatMap(([path, { entry }]) => (entry.type === type ? path : []));
    const attributesOf = (path: string): Attributes => {
      const { entry } = entries.get(path) as Saved;
      // bramble itself must still be able to enter the folder.
      const mode = path === ROOT ? entry.mode | 0o700 : entry.mode;
      const owner = { uid: users.idOf(entry.user, entry.uid), gid: groups.idOf(entry.group, entry.gid) };
      return { path, type: entry.type, mtimeUs: entry.mtimeUs, mode, ...owner };
    };
    const folders = ofType('folder');
    const files = ofType('file');
    for (const level of byDepth(folders.filter((path) => !existing.has(path))))
      await callEach('mkdir', level, (path) => [folder.at(path), 0o700]);
    const mayExist = files.filter((path) => existing.has(parentOf(path)));
    await forEach(mayExist, async (path) => {
      if ((await folder.stat(path)) !== null)
        throw new Error(
          `${showPath(path)} is a saved file, but something that bramble leaves in place has that name`,
        );
    });
    await callEach('rename', files, (path) => [folder.at(this.#names.get(path) as string), folder.at(path)]);
    await setAttributes(folder, files.map(attributesOf));
    await forEach(ofType('link'), async (path) => {
      const { entry } = entries.get(path) as Saved;
      if (entry.type === 'link') await symlink(Buffer.from(entry.target, 'latin1'), folder.at(path));
    });
    for (const level of [ofType('link'), ...byDepth(folders).reverse()])
      await setAttributes(folder, level.map(attributesOf));
    await folder.sync([...files, ...folders]);
  }

  async #flush(): Promise<void> {
    await this.#writing;
    const options = { flag: 'wx', mode: 0o600 };
    for (const path of this.#batch.keys()) this.#names.set(path, `${STAGING}/${this.#count++}`);
    this.#writing = callEach('writeFile', [...this.#batch], ([path, content]) => [
      this.#folder.at(this.#names.get(path) as string),
      content,
      options,
    ]);
    // The next step reports a failure.
    this.#writing.catch(() => {});
    this.#batch.clear();
    this.#batchBytes = 0;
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

  /** Afterwards, every file that has a name exists, and none is open. */
  async #close(): Promise<void> {
    await this.#writing;
    const file = this.#open?.file;
    this.#open = null;
    await file?.close();
  }
}
