/**
 * Replaces a folder's content with a save.
 *
 * | step                          | marker     | after an interruption                                 |
 * |-------------------------------|------------|-------------------------------------------------------|
 * | download and verify the save  | unchanged  | the node's files are untouched                        |
 * | set the node's files aside    | `clearing` | the next restore adds the rest to the same copy       |
 * | move the saved files in       | `filling`  | the next one deletes what equals the save, and keeps the rest |
 * | the caller records the result | `held`     |                                                       |
 *
 * Invariant: each step is durable before the next marker is written, and no marker but `held` lets CMD start.
 */

import { rmdir, statfs, unlink } from 'node:fs/promises';
import process from 'node:process';
import type { Head } from '../records/folders.ts';
import { findEqual } from './compare.ts';
import { continuesSave, type Decision } from './decision.ts';
import { databaseOf, NEVER_SAVED, type Presence, STATE_FOLDER } from './exclusions.ts';
import { codeOf } from './file-calls.ts';
import { BLOCK_BYTES, ROOT, type Saved } from './format.ts';
import { type Listing, type LocalFolder, parentOf, showPath } from './local-folder.ts';
import { overruleFirstMark, readMarker, writeMarker } from './markers.ts';
import type { Chain, Entries, Sink } from './replay.ts';
import { deleteCopy, deleteOldCopies, listSpareCopies } from './retention.ts';
import { nextAsideName, setAside, setAsideWhole } from './set-aside.ts';
import { Staging } from './staging.ts';
import { measure, Totals } from './walk.ts';

/** The blocks and inodes of the state folder, the marker, the staging folder and the copy's folder. */
const OVERHEAD = 4;

/**
 * Why a restore of this save would not fit now; null if it would, or if the node would keep its files. A prefetch needs
 * the room in any case, and beside the spare copies.
 */
export async function findLackOfRoom(
  folder: LocalFolder,
  head: Head,
  { isPrefetch = false } = {},
): Promise<string | null> {
  const marker = await readMarker(folder);
  if (!isPrefetch && marker?.phase === 'held' && continuesSave(marker, head)) return null;
  const { bavail, bfree, blocks, bsize, ffree, files } = await statfs(folder.path);
  const neededBytes = ((Number(head.blocks) || 1) + OVERHEAD) * BLOCK_BYTES;
  // A file system without a fixed number of inodes or blocks reports a total of 0.
  let freeBytes = blocks === 0 ? neededBytes : (process.geteuid?.() === 0 ? bfree : bavail) * bsize;
  const spare = isPrefetch ? [] : await listSpareCopies(folder);
  if (files > 0 && ffree <= OVERHEAD && spare.length === 0)
    return 'its disk has no free inodes for a restore';
  for (const { path } of spare)
    if (freeBytes < neededBytes)
      freeBytes += (await measure(folder, path).catch(() => new Totals())).blocks * BLOCK_BYTES;
  if (freeBytes >= neededBytes) return null;
  // The text leaves the free space out, so that it does not change at each check.
  return `its disk lacks the ${Math.ceil(neededBytes / 2 ** 20)} MiB that a restore needs`;
}

/** Leaves out what a later save of the chain deletes or cuts off, so that the sink needs room only for `result`. */
function limitTo(result: Entries, sink: Sink): Sink {
  const ifKept = async (path: string, action: (finalSize: number) => Promise<void>): Promise<void> => {
    const entry = result.get(path)?.entry;
    if (entry?.type === 'file') await action(entry.size);
  };
  return {
    resize: (path, size) => ifKept(path, (finalSize) => sink.resize(path, Math.min(size, finalSize))),
    write: (path, at, data) =>
      ifKept(path, async (finalSize) => {
        if (at < finalSize) await sink.write(path, at, data.subarray(0, finalSize - at));
      }),
    remove: (path) => ifKept(path, () => sink.remove(path)),
  };
}

/** A save that is already downloaded and verified; see prefetch.ts. */
export interface Prefetched {
  readonly chain: Chain;
  readonly staging: Staging;
}

export interface RestoreRequest {
  readonly prefetched?: Prefetched | null | undefined;
  /** Writes the save to an empty sink. */
  read(sink: Sink): Promise<Chain>;
  /** Repeats a download through an outage of the cluster. */
  persist?(download: () => Promise<Chain>): Promise<Chain>;
  readonly name: string;
  readonly head: Head;
  readonly folder: LocalFolder;
  /** Where the node's files go, given the files that replace them. */
  chooseAside(save: ReadonlyMap<string, Saved>): Promise<Extract<Decision, { type: 'restore' }>['aside']>;
  /** The folders that this user can neither read nor move. */
  readonly immovable: readonly string[];
  /** The folder's content, if an earlier restore was interrupted while it moved the saved files in. */
  readonly leftovers: Listing | null;
  /** Cancels the download. Once the node's files are being moved, the restore continues to its end. */
  readonly signal: AbortSignal;
}

export interface Restored {
  readonly chain: Chain;
  /** The name of the copy with the node's former files; null if it had none. */
  readonly aside: string | null;
  /** The saved paths that this node excludes. */
  readonly skipped: readonly string[];
}

export async function restore({
  prefetched,
  read,
  persist = (download) => download(),
  name,
  head,
  folder,
  chooseAside,
  immovable,
  leftovers,
  signal,
}: RestoreRequest): Promise<Restored> {
  const { exclusions } = folder;
  const staging = prefetched?.staging ?? new Staging(folder);
  let asideName: string | null = null;
  try {
    /** `result` has the save's entries. It costs another download, so only a lack of room justifies it. */
    const download = (result?: Entries): Promise<Chain> =>
      staging
        .receive((sink) => read(result ? limitTo(result, sink) : sink))
        .catch(async (error: unknown) => {
          if (!['ENOSPC', 'EDQUOT'].includes(codeOf(error))) throw error;
          await staging.discard();
          if ((await findLackOfRoom(folder, head)) !== null) throw error;
          if (result === undefined) return download((await read(limitTo(new Map(), staging))).entries);
          const [oldest] = await listSpareCopies(folder);
          if (oldest === undefined) throw error;
          await deleteCopy(folder, oldest);
          return download(result);
        });
    const chain = prefetched?.chain ?? (await persist(() => download()));
    const { included, skipped } = await select(chain.entries, folder);
    const obstacle = immovable.find((path) => included.has(path));
    if (obstacle !== undefined) throw new Error(folder.describeObstacle(obstacle));
    const aside = await chooseAside(included);
    signal.throwIfAborted();
    if (leftovers !== null) await deleteLeftovers(folder, leftovers, included);
    asideName = typeof aside === 'string' ? await nextAsideName(folder, aside) : aside.name;
    await overruleFirstMark(folder);
    await writeMarker(folder, { name, exclusions, phase: 'clearing', aside: asideName });
    const { remaining, hasCopy } = await setAside(folder, asideName, included, immovable);
    const isInTheWay = (path: string): boolean =>
      ['file', 'link'].includes(included.get(path)?.entry.type ?? '');
    await setAsideWhole(folder, [...remaining].filter(isInTheWay));
    await writeMarker(folder, { name, exclusions, phase: 'filling' });
    await staging.place(included, remaining, folder.owners);
    const stamped = await withStamps(chain, included, skipped, folder);
    await deleteOldCopies(folder, new Totals(included.values()).blocks * BLOCK_BYTES).catch(() => {});
    return { chain: stamped, aside: hasCopy ? asideName : null, skipped };
  } catch (error) {
    if (asideName === null) throw error;
    const where = `This node’s former files are in the folder, or in ${STATE_FOLDER}/${asideName} there`;
    throw new Error(`${(error as Error).message}. ${where}`, { cause: error });
  } finally {
    await staging.discard().catch(() => {});
  }
}

/**
 * In `included`, a folder precedes its content. An excluded path is restored only if the node has nothing there, since
 * the next save drops it, and this may be the last copy. A journal of SQLite is restored exactly if its database is,
 * unless `keepsJournals` makes it count as an ordinary file.
 */
export async function select(
  entries: Entries,
  folder: LocalFolder,
  { keepsJournals = false } = {},
): Promise<{ included: Map<string, Saved>; skipped: string[] }> {
  const included = new Map<string, Saved>();
  const skipped: string[] = [];
  const find = async (path: string): Promise<Presence> => {
    const type = entries.get(path)?.entry.type;
    if (type !== undefined) return type === 'file' ? 'file' : 'other';
    return folder.isExcluded(path) ? folder.find(path) : 'missing';
  };
  for (const path of [...entries.keys()].sort()) {
    if (NEVER_SAVED.test(path) || (path !== ROOT && !included.has(parentOf(path)))) continue;
    const database = keepsJournals ? null : await databaseOf(path, find);
    if (database !== null && !included.has(database)) continue;
    const isExcluded = folder.isExcluded(database ?? path);
    if (isExcluded) skipped.push(path);
    if (!isExcluded || database !== null || (await folder.stat(path)) === null)
      included.set(path, entries.get(path) as Saved);
  }
  return { included, skipped };
}

/** Otherwise each attempt of a restore that keeps failing would set another copy of the save aside. */
async function deleteLeftovers(
  folder: LocalFolder,
  listing: Listing,
  save: ReadonlyMap<string, Saved>,
): Promise<void> {
  const equal = await findEqual(folder, listing, save);
  for (const [path, item] of [...listing].reverse()) {
    if (path === ROOT || !equal.has(path)) continue;
    await (item.entry.type === 'folder' ? rmdir : unlink)(folder.at(path)).catch(() => {});
  }
}

/** Takes the attributes as this node has them, so that one which it could not set does not count as a change. */
async function withStamps(
  chain: Chain,
  included: ReadonlyMap<string, Saved>,
  skipped: readonly string[],
  folder: LocalFolder,
): Promise<Chain> {
  const listing = await folder.list();
  const entries = new Map(chain.entries);
  const unlisted = new Set([...skipped, ...listing.unreadable.keys()]);
  for (const [path, { entry, hashes, tags }] of included) {
    if (unlisted.has(path) || unlisted.has(parentOf(path))) {
      unlisted.add(path);
      continue;
    }
    const item = listing.get(path);
    const sizeOf = (one: typeof entry): number => (one.type === 'file' ? one.size : 0);
    if (item?.entry.type !== entry.type || sizeOf(item.entry) !== sizeOf(entry))
      throw new Error(`another program has changed ${showPath(path)} during the restore`);
    entries.set(path, { entry: item.entry, hashes, tags, stamp: item.stamp, isSettled: true });
  }
  return { ...chain, entries };
}
