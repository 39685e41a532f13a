/**
 * Keeps the saved content of emptied files on a node whose own files stay in use. Such a folder `salvaged-N` has only those
 * files, so it is no version that `folder restore` offers.
 */

import { STATE_FOLDER } from './exclusions.ts';
import { ROOT, type Saved } from './format.ts';
import { type LocalFolder, parentOf, unlessMissing } from './local-folder.ts';
import type { Chain, Sink } from './replay.ts';
import { Staging } from './staging.ts';
import { walk } from './walk.ts';

const PREFIX = `${STATE_FOLDER}/salvaged-`;

async function listFolders(folder: LocalFolder): Promise<string[]> {
  const paths = (await unlessMissing(folder.children(STATE_FOLDER))) ?? [];
  return paths.filter((path) => /^\d+$/.test(path.replace(PREFIX, '')));
}

/** Resolves to the new folder's relative path. */
export async function salvage(
  folder: LocalFolder,
  paths: readonly string[],
  download: (sink: Sink) => Promise<Chain>,
): Promise<string> {
  const numbers = (await listFolders(folder)).map((path) => Number(path.slice(PREFIX.length)));
  const target = `${PREFIX}${Math.max(0, ...numbers) + 1}`;
  const inTarget = (path: string): string => (path === ROOT ? target : `${target}/${path}`);
  const wanted = new Set(paths);
  const staging = new Staging(folder);
  const sink: Sink = {
    resize: async (path, size) => (wanted.has(path) ? staging.resize(inTarget(path), size) : undefined),
    write: async (path, at, data) => (wanted.has(path) ? staging.write(inTarget(path), at, data) : undefined),
    remove: async (path) => (wanted.has(path) ? staging.remove(inTarget(path)) : undefined),
  };
  try {
    const { entries } = await staging.receive(() => download(sink));
    // The loop also visits what it adds.
    for (const path of wanted) wanted.add(parentOf(path));
    const placed = [...wanted].sort().map((path) => [inTarget(path), entries.get(path) as Saved] as const);
    await staging.place(new Map(placed), new Set());
    await folder.sync([STATE_FOLDER]);
    return target;
  } finally {
    await staging.discard().catch(() => {});
  }
}

/** The relative paths of the files that the owner has yet to move or delete, as text. */
export async function listSalvagedFiles(folder: LocalFolder): Promise<string[]> {
  const files: string[] = [];
  for (const root of await listFolders(folder))
    await walk(folder, root, ({ path, type }) => {
      if (type === 'file') files.push(Buffer.from(path, 'latin1').toString());
      return true;
    });
  return files.sort();
}
