/**
 * Moves a folder's content into a numbered copy in its state folder, and lists those copies. The folder itself is never
 * renamed, because it may be a mount point.
 *
 * Invariant: files are only renamed, and never onto an existing name. After an interruption, each is in one of the two
 * places.
 */

import type { Stats } from 'node:fs';
import { chmod, mkdir, rename, rmdir } from 'node:fs/promises';
import { basename } from 'node:path/posix';
import process from 'node:process';
import type { AsideKind } from './decision.ts';
import { JOURNAL_SUFFIX, STATE_FOLDER } from './exclusions.ts';
import { codeOf, forEach } from './file-calls.ts';
import { ROOT } from './format.ts';
import { type LocalFolder, parentOf, unlessMissing } from './local-folder.ts';
import { ASIDE_NAME } from './markers.ts';
import type { Entries } from './replay.ts';
import { setAttributes } from './staging.ts';
import { walk } from './walk.ts';

export interface Copy {
  readonly name: string;
  /** Relative to the folder. */
  readonly path: string;
  /** `replaced` is the last save before the owner returned to other files. */
  readonly kind: AsideKind | 'replaced';
  readonly number: number;
  /** In milliseconds since 1970. */
  readonly madeAt: number;
}

/** The highest number comes first. */
export async function listCopies(folder: LocalFolder): Promise<Copy[]> {
  const copies: Copy[] = [];
  for (const path of (await unlessMissing(folder.children(STATE_FOLDER))) ?? []) {
    const [name, kind, number] = ASIDE_NAME.exec(basename(path)) ?? [];
    const stats = name === undefined ? null : await folder.stat(path);
    if (name === undefined || stats === null) continue;
    copies.push({
      name,
      path,
      kind: kind as Copy['kind'],
      number: Number(number),
      madeAt: stats.birthtimeMs || stats.ctimeMs,
    });
  }
  return copies.sort((a, b) => b.number - a.number);
}

export const nextCopyName = (copies: readonly Copy[], kind: Copy['kind']): string =>
  `${kind}-${(copies.find((copy) => copy.kind === kind)?.number ?? 0) + 1}`;

export async function nextAsideName(folder: LocalFolder, kind: Copy['kind']): Promise<string> {
  return nextCopyName(await listCopies(folder), kind);
}

/** The names of the copies that the owner has yet to deal with, newest first. */
export async function listNewerCopies(folder: LocalFolder): Promise<string[]> {
  return (await listCopies(folder)).flatMap(({ kind, name }) =>
    kind === 'newer' || kind === 'damaged' ? name : [],
  );
}

/** The folders that one rename can move, because nothing in them may have to stay. */
async function findWholeFolders(folder: LocalFolder): Promise<Set<string>> {
  const whole = new Set<string>();
  const user = process.geteuid?.();
  const split = (path: string): true => {
    for (let parent = parentOf(path); whole.delete(parent);) parent = parentOf(parent);
    return true;
  };
  let rootDevice: string | undefined;
  await walk(
    folder,
    ROOT,
    ({ path, type, mode, uid, device }) => {
      rootDevice ??= device;
      const isMovable = (mode & 0o700) === 0o700 && (user === 0 || uid === user) && device === rootDevice;
      if (type === 'folder' && isMovable) whole.add(path);
      else if (type === 'folder' || type === 'special') split(path);
      return isMovable || path === ROOT;
    },
    (path) => (folder.isExcluded(path) || JOURNAL_SUFFIX.test(path)) && split(path),
  );
  return whole;
}

/**
 * Moves everything but the excluded and `immovable` paths to the copy `name`. Sockets, FIFOs and devices stay, unless the save needs
 * their names. Resolves to the folders that remain, because something in them stays, and to whether the copy exists.
 */
export async function setAside(
  folder: LocalFolder,
  name: string,
  save: Entries,
  immovable: readonly string[],
): Promise<{ remaining: Set<string>; hasCopy: boolean }> {
  const remaining = new Set([ROOT]);
  const touched = [STATE_FOLDER];
  const whole = await findWholeFolders(folder);
  /** A service that was started by hand after an interruption may have created the same name again. */
  const freeName = async (wanted: string, isFolder: boolean): Promise<string> => {
    for (let number = 0; ; number++) {
      const path = number === 0 ? wanted : `${wanted}.${number}`;
      const stats = await folder.stat(path);
      if (stats === null || (isFolder && stats.isDirectory())) return path;
    }
  };
  const moveContent = async (source: string, stats: Stats, wanted: string): Promise<string> => {
    const target = await freeName(wanted, true);
    if ((await folder.stat(target)) === null) await mkdir(folder.at(target), 0o700);
    else await chmod(folder.at(target), 0o700);
    if ((stats.mode & 0o700) !== 0o700) await chmod(folder.at(source), (stats.mode & 0o1777) | 0o700);
    const others: [string, Stats][] = [];
    const included: string[] = [];
    for (const path of await folder.children(source))
      if (!immovable.includes(path) && (await mustGo(folder, path, save))) included.push(path);
    await forEach(included, async (path) => {
      const child = await folder.stat(path);
      if (
        child === null ||
        !(child.isFile() || child.isDirectory() || child.isSymbolicLink() || save.has(path))
      )
        return;
      const destination = `${target}/${basename(path)}`;
      if ((child.isDirectory() && !whole.has(path)) || (await folder.stat(destination)) !== null)
        others.push([path, child]);
      else await rename(folder.at(path), folder.at(destination));
    });
    // One at a time, so that no two choose the same free name.
    for (const [path, child] of others) {
      const destination = `${target}/${basename(path)}`;
      if (!child.isDirectory()) await rename(folder.at(path), folder.at(await freeName(destination, false)));
      else {
        await moveContent(path, child, destination);
        if (!(await removeIfEmpty(folder, path))) remaining.add(path);
      }
    }
    const { mode, uid, gid, mtimeMs } = stats;
    await setAttributes(folder, [{ path: target, type: 'folder', mode, uid, gid, mtimeUs: mtimeMs * 1_000 }]);
    touched.push(source, target);
    return target;
  };
  const copy = await moveContent(ROOT, (await folder.stat(ROOT)) as Stats, `${STATE_FOLDER}/${name}`);
  const hasCopy = !(await removeIfEmpty(folder, copy));
  await folder.sync(touched);
  return { remaining, hasCopy };
}

/** An excluded journal goes too if its database is restored, because SQLite would apply it to that other database. */
async function mustGo(folder: LocalFolder, path: string, save: Entries): Promise<boolean> {
  if (!(await folder.excludes(path))) return true;
  const database = path.replace(JOURNAL_SUFFIX, '');
  return (
    database !== path && save.get(database)?.entry.type === 'file' && (await folder.find(path)) === 'file'
  );
}

/** Moves folders together with their excluded files, because the save has something else under their names. */
export async function setAsideWhole(folder: LocalFolder, paths: readonly string[]): Promise<void> {
  for (const path of paths) {
    const copy = `${STATE_FOLDER}/${await nextAsideName(folder, 'original')}`;
    await mkdir(folder.at(`${copy}/${parentOf(path)}`), { recursive: true, mode: 0o700 });
    await rename(folder.at(path), folder.at(`${copy}/${path}`));
    await folder.sync([STATE_FOLDER, `${copy}/${parentOf(path)}`, parentOf(path)]);
  }
}

function removeIfEmpty(folder: LocalFolder, path: string): Promise<boolean> {
  return rmdir(folder.at(path)).then(
    () => true,
    (error: unknown) => (['ENOTEMPTY', 'EEXIST'].includes(codeOf(error)) ? false : Promise.reject(error)),
  );
}
