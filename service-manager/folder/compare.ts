/** Compares a node's files with a save by their content. Times and owners do not count, since they are no data. */

import { createHash } from 'node:crypto';
import { type Difference, EXAMPLES_MAX } from '../records/resumptions.ts';
import { forEach, readAhead, tryEach } from './file-calls.ts';
import { BATCH_BYTES, CHUNK_BYTES, type Entry, hashBlocks, type Saved } from './format.ts';
import { type Item, type Listing, type LocalFolder, READ_FLAGS } from './local-folder.ts';
import { costOf, type Entries } from './replay.ts';

const shapeOf = (entry: Entry): string | number | null =>
  entry.type === 'file' ? entry.size : entry.type === 'link' ? entry.target : null;

/** The paths that are as the save has them. Files above `bytesMax` are not read, and count as different. */
export async function findEqual(
  folder: LocalFolder,
  listing: ReadonlyMap<string, Item>,
  save: Entries,
  bytesMax = Number.POSITIVE_INFINITY,
): Promise<Set<string>> {
  const equal = new Set<string>();
  const batches: string[][] = [[]];
  let batchBytes = 0;
  for (const [path, item] of listing) {
    const { entry } = item;
    const saved = save.get(path);
    if (saved === undefined || shapeOf(saved.entry) !== shapeOf(entry)) continue;
    if (entry.type !== 'file' || entry.size === 0) equal.add(path);
    else if (entry.size <= Math.min(bytesMax, CHUNK_BYTES)) {
      batches.at(-1)?.push(path);
      batchBytes += costOf(entry.size);
      if (batchBytes < BATCH_BYTES) continue;
      batches.push([]);
      batchBytes = 0;
    } else if (entry.size <= bytesMax && (await folder.hasContent(path, item, saved.hashes))) equal.add(path);
  }
  const read = (paths: readonly string[]) =>
    tryEach<Uint8Array>(
      'readFile',
      paths.map((path) => folder.at(path)),
      { flag: READ_FLAGS },
    );
  for await (const [paths, contents] of readAhead(batches, read)) {
    for (const [index, path] of paths.entries()) {
      const data = contents[index];
      if (data instanceof Uint8Array && hashBlocks(data).equals((save.get(path) as Saved).hashes))
        equal.add(path);
    }
  }
  return equal;
}

export async function equalsSave(folder: LocalFolder, listing: Listing, save: Entries): Promise<boolean> {
  return listing.size === save.size && (await findEqual(folder, listing, save)).size === save.size;
}

/** A longer path is shortened, so that the examples fit into a key. */
const EXAMPLE_CHARACTERS_MAX = 80;

export async function findDifference(
  folder: LocalFolder,
  listing: Listing,
  save: Entries,
): Promise<Difference> {
  const equal = await findEqual(folder, listing, save);
  const filesOf = (entries: ReadonlyMap<string, Pick<Saved, 'entry'>>): Set<string> =>
    new Set([...entries].flatMap(([path, { entry }]) => (entry.type === 'folder' ? [] : path)));
  const [local, saved] = [filesOf(listing), filesOf(save)];
  const show = (path: string): string => {
    const text = Buffer.from(path, 'latin1').toString();
    return text.length > EXAMPLE_CHARACTERS_MAX
      ? `…${text.slice(-EXAMPLE_CHARACTERS_MAX).toWellFormed()}`
      : text;
  };
  const list = (paths: string[]) => ({
    count: paths.length,
    examples: paths.sort().slice(0, EXAMPLES_MAX).map(show),
  });
  return {
    changed: list([...local].filter((path) => saved.has(path) && !equal.has(path))),
    added: list([...local].filter((path) => !saved.has(path))),
    deleted: list([...saved].filter((path) => !local.has(path))),
  };
}

export function areEqualSaves(one: Entries, other: Entries): boolean {
  return (
    one.size === other.size &&
    [...one].every(([path, { entry, hashes }]) => {
      const saved = other.get(path);
      return saved !== undefined && shapeOf(saved.entry) === shapeOf(entry) && saved.hashes.equals(hashes);
    })
  );
}

/** A query of an SQLite database may leave its index and an empty log behind, neither of which has data. */
function isLeftByQuery(path: string, entries: ReadonlyMap<string, Pick<Saved, 'entry'>>): boolean {
  const [, database, suffix] = /^(.+)-(shm|wal)$/.exec(path) ?? [];
  const entry = entries.get(path)?.entry;
  if (database === undefined || entries.get(database)?.entry.type !== 'file') return false;
  return entry?.type === 'file' && (suffix === 'shm' || entry.size === 0);
}

/** Identifies a save's content, so that a node can compare its files with a save that it can no longer read. */
export function contentIdOf(entries: ReadonlyMap<string, Pick<Saved, 'entry' | 'hashes'>>): string {
  const digest = createHash('sha256');
  for (const path of [...entries.keys()].sort()) {
    if (isLeftByQuery(path, entries)) continue;
    const { entry, hashes } = entries.get(path) as Saved;
    digest.update(JSON.stringify([path, shapeOf(entry)])).update(hashes);
  }
  return digest.digest('hex').slice(0, 16);
}

export async function readContentId(
  folder: LocalFolder,
  listing: Listing,
  signal?: AbortSignal,
): Promise<string> {
  const entries = new Map<string, Pick<Saved, 'entry' | 'hashes'>>();
  await forEach([...listing], async ([path, item]) => {
    const hashes: Buffer[] = [];
    for await (const chunk of folder.read(path, item)) {
      signal?.throwIfAborted();
      hashes.push(hashBlocks(chunk));
    }
    entries.set(path, { entry: item.entry, hashes: Buffer.concat(hashes) });
  });
  return contentIdOf(entries);
}
