/**
 * Moves a folder's content into a numbered copy in its state folder, and deletes the oldest copies. The folder itself
 * is never renamed, because it may be a mount point.
 *
 * Invariants:
 * - Files are only renamed, and never onto an existing name. After an interruption, each is in one of the two places.
 * - A copy of the kind `original` or `newer` is never deleted.
 */

import type { Stats } from 'node:fs';
import { chmod, mkdir, rename, rmdir } from 'node:fs/promises';
import { basename } from 'node:path/posix';
import type { AsideKind } from './decision.ts';
import { STATE_FOLDER } from './exclusions.ts';
import { ROOT } from './format.ts';
import { codeOf, forEach, type LocalFolder, parentOf, unlessMissing } from './local-folder.ts';
import { ASIDE_NAME } from './markers.ts';
import { removeTree, setAttributes } from './staging.ts';

/** Each kind has its own limit, so that routine moves do not displace the changes that a crash has left unsaved. */
const COPIES_KEPT: Readonly<Record<AsideKind, number>> = {
  original: Number.POSITIVE_INFINITY,
  newer: Number.POSITIVE_INFINITY,
  unsaved: 3,
  previous: 1,
};

/** The numbers of the copies of one kind, newest first. */
async function numbersOf(folder: LocalFolder, kind: string): Promise<number[]> {
  const matches = ((await unlessMissing(folder.children(STATE_FOLDER))) ?? []).map((path) =>
    ASIDE_NAME.exec(basename(path)),
  );
  return matches.flatMap((match) => (match?.[1] === kind ? Number(match[2]) : [])).sort((a, b) => b - a);
}

export async function nextAsideName(folder: LocalFolder, kind: AsideKind): Promise<string> {
  return `${kind}-${((await numbersOf(folder, kind))[0] ?? 0) + 1}`;
}

/** The names of the copies that the owner has yet to deal with, newest first. */
export async function listNewerCopies(folder: LocalFolder): Promise<string[]> {
  return (await numbersOf(folder, 'newer')).map((number) => `newer-${number}`);
}

export async function deleteOldCopies(folder: LocalFolder): Promise<void> {
  for (const [kind, kept] of Object.entries(COPIES_KEPT)) {
    for (const number of (await numbersOf(folder, kind)).slice(kept))
      await removeTree(folder, `${STATE_FOLDER}/${kind}-${number}`);
  }
}

/**
 * Moves everything but the excluded and `immovable` paths to the copy `name`. Sockets, FIFOs and devices stay, unless the save needs
 * their names. Resolves to the folders that remain, because something in them stays, and to whether the copy exists.
 */
export async function setAside(
  folder: LocalFolder,
  name: string,
  isSaved: (path: string) => boolean,
  immovable: readonly string[],
): Promise<{ remaining: Set<string>; hasCopy: boolean }> {
  const remaining = new Set([ROOT]);
  const touched = [STATE_FOLDER];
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
    const included = (await folder.children(source)).filter(
      (path) => !folder.isExcluded(path) && !immovable.includes(path),
    );
    await forEach(included, async (path) => {
      const child = await folder.stat(path);
      if (
        child === null ||
        !(child.isFile() || child.isDirectory() || child.isSymbolicLink() || isSaved(path))
      )
        return;
      const destination = `${target}/${basename(path)}`;
      if (child.isDirectory() || (await folder.stat(destination)) !== null) others.push([path, child]);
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
    await setAttributes(folder, target, { type: 'folder', mode, uid, gid, mtimeUs: mtimeMs * 1_000 });
    touched.push(source, target);
    return target;
  };
  const copy = await moveContent(ROOT, (await folder.stat(ROOT)) as Stats, `${STATE_FOLDER}/${name}`);
  const hasCopy = !(await removeIfEmpty(folder, copy));
  await folder.sync(touched);
  return { remaining, hasCopy };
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
