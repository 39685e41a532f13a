/** Keeps the last save in a copy on this node, before other files replace it. */

import { join } from 'node:path';
import { equalsSave } from './compare.ts';
import { STATE_FOLDER } from './exclusions.ts';
import { exportFolder } from './export.ts';
import { LocalFolder } from './local-folder.ts';
import { makeStateFolder } from './markers.ts';
import type { Entries } from './replay.ts';
import { type Copy, listCopies, nextAsideName } from './set-aside.ts';
import type { Source } from './sources.ts';
import { removeTree } from './staging.ts';

const UNFINISHED_COPY = `${STATE_FOLDER}/replacing`;

/** `source` provides the files of `save`. Resolves to the copy's name. */
export async function keepSave(
  home: LocalFolder,
  kind: Copy['kind'],
  save: Entries,
  source: Source,
  owners = home.owners,
): Promise<string> {
  // Otherwise each attempt that fails later would add a copy that is never deleted.
  const last = (await listCopies(home)).find((copy) => copy.kind === kind);
  if (last !== undefined && (await hasSave(join(home.path, last.path), save).catch(() => false)))
    return last.name;
  await makeStateFolder(home);
  await removeTree(home, UNFINISHED_COPY);
  await exportFolder(source, join(home.path, UNFINISHED_COPY), { keepsJournals: true, owners });
  return nameCopy(home, UNFINISHED_COPY, kind);
}

async function hasSave(path: string, save: Entries): Promise<boolean> {
  const copy = new LocalFolder(path, []);
  return equalsSave(copy, await copy.list(), save);
}

/** Makes `path` the next copy of this kind, and resolves to its name. */
export async function nameCopy(home: LocalFolder, path: string, kind: Copy['kind']): Promise<string> {
  const name = await nextAsideName(home, kind);
  await home.rename(path, `${STATE_FOLDER}/${name}`);
  return name;
}
