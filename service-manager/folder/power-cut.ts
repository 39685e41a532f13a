/**
 * Finds what a power cut has done to a holder's files. A file that a service has created without fsync keeps its name,
 * but may lose its content. Without a power cut, an empty file is the service's own work, and is never questioned.
 */

import { hash } from 'node:crypto';
import { realpath, stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { bootId } from '../../host/process/boot-id.ts';
import { findEqual } from './compare.ts';
import type { Held } from './decision.ts';
import { databaseOf } from './exclusions.ts';
import type { Entry } from './format.ts';
import { fingerprintOf, type Listing, type LocalFolder } from './local-folder.ts';
import { readStopMark, writeStopMark } from './markers.ts';
import type { Entries } from './replay.ts';

/** Services empty these in the course of their work: journals, logs, and lock and pid files. */
const TRANSIENT = [
  /(^|[/.])(journal|wal|lock|lck|lockfile|pid|pidfile)$/i,
  /(^|[/._-])log([.-](\d[\d.-]*|old|txt|fault))?(\.gz)?$/i,
  /(^|\/)(logs?|journal|wal|pg_wal)\//i,
];

const isTransient = (path: string): boolean => TRANSIENT.some((pattern) => pattern.test(path));
const sizeOf = (entry: Entry | undefined): number | null => (entry?.type === 'file' ? entry.size : null);

/**
 * Differs after a boot, and after an ext4 disk was mounted again, as when a USB disk alone has lost its power. Linux
 * recreates that disk's folder in /sys then. A mount's own id would also differ at each start of a sandboxed unit.
 */
export async function readMountId(folder: LocalFolder): Promise<string> {
  const readDisk = async (): Promise<number> => {
    const { dev } = await stat(folder.path);
    const major = (dev >>> 8) & 0xfff;
    const minor = (dev & 0xff) | ((dev >>> 12) & 0xfff00);
    return (await stat(`/sys/fs/ext4/${basename(await realpath(`/sys/dev/block/${major}:${minor}`))}`)).ino;
  };
  return hash('sha256', `${await bootId()} ${await readDisk().catch(() => '')}`).slice(0, 12);
}

/** Records that the stopped service has left its empty files so, in case the node shuts down without a final save. */
export async function recordStop(folder: LocalFolder): Promise<void> {
  const listing = await folder.list();
  if ([...listing].some(([path, { entry }]) => sizeOf(entry) === 0 && !isTransient(path)))
    await writeStopMark(folder, fingerprintOf(listing));
}

/** Whether the machine went down during the marker's term. If the marker has no `mountId`, it may have. */
export async function wasCut(
  folder: LocalFolder,
  marker: Held,
  fingerprint: string | null,
): Promise<boolean> {
  if (marker.fingerprint !== null || marker.mountId === (await readMountId(folder))) return false;
  return fingerprint === null || fingerprint !== (await readStopMark(folder));
}

/** The files that are empty although the save has content. `listing` is null for a folder above the size limit. */
export async function findEmptied(
  folder: LocalFolder,
  listing: Listing | null,
  save: Entries,
): Promise<string[]> {
  const isEmpty = async (path: string): Promise<boolean> => {
    if (listing !== null) return sizeOf(listing.get(path)?.entry) === 0;
    const stats = await folder.stat(path).catch(() => null);
    return stats?.isFile() === true && stats.size === 0 && !folder.isExcluded(path);
  };
  const emptied: string[] = [];
  for (const [path, { entry }] of save) {
    if (!sizeOf(entry) || !(await isEmpty(path)) || isTransient(path)) continue;
    if ((await databaseOf(path, (each) => folder.find(each))) === null) emptied.push(path);
  }
  return emptied.sort();
}

/** The files that differ from the save although they have its size and time. */
export async function findSilentChanges(
  folder: LocalFolder,
  listing: Listing,
  save: Entries,
): Promise<string[]> {
  const alike = [...listing].filter(([path, { entry }]) => {
    const saved = save.get(path)?.entry;
    return entry.type === 'file' && entry.size === sizeOf(saved) && entry.mtimeUs === saved?.mtimeUs;
  });
  const equal = await findEqual(folder, new Map(alike), save);
  return alike.flatMap(([path]) => (equal.has(path) ? [] : path)).sort();
}
