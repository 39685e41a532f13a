/**
 * The files in which a node records what its folder contains. They are inside the folder, so that they are missing
 * when it is not mounted, and travel with it when it is copied.
 *
 * Each is one sector, which is overwritten in place: that costs the SD card one write, and works on a full disk. A file
 * that cannot be parsed counts as absent, after which the folder's content is set aside for good.
 */

import { constants } from 'node:fs';
import { lchown, mkdir, open } from 'node:fs/promises';
import { hasShape, type Shape } from '../../core/client/recipes/layout.ts';
import { type OwnedFile, type Ownership, PACKAGE_NAME } from '../systemd/package.ts';
import type { FirstMark, Marker } from './decision.ts';
import { STATE_FOLDER } from './exclusions.ts';
import { ROOT } from './format.ts';
import { type LocalFolder, unlessMissing } from './local-folder.ts';

const { O_CREAT, O_NOFOLLOW, O_NONBLOCK, O_RDONLY, O_WRONLY } = constants;
const MARKER = `${STATE_FOLDER}/state`;
const FIRST = `${STATE_FOLDER}/first`;
const STOPPED = `${STATE_FOLDER}/stopped`;
const IDLE = `${STATE_FOLDER}/idle`;
const REMOVED = `${STATE_FOLDER}/removed`;
const PACKAGES = `${STATE_FOLDER}/packages`;
const FILE_BYTES = 512;

export const ASIDE_NAME = /^(original|unsaved|previous|newer|damaged|replaced)-(\d{1,9})$/;

const SHAPES: Readonly<Record<Marker['phase'], Shape>> = {
  held: { name: 'string', clusterId: 'string', firstToken: 'number', token: 'number', number: 'number' },
  clearing: { name: 'string', aside: 'string' },
  filling: { name: 'string' },
};

async function hasStateFolder(folder: LocalFolder): Promise<boolean> {
  const stats = await folder.stat(STATE_FOLDER);
  if (stats?.isDirectory() === false)
    throw new Error(`${STATE_FOLDER} in it is not a folder; move that away`);
  return stats !== null;
}

/** What root creates goes to the folder's owner, whose unit must read it. */
async function giveToOwner(folder: LocalFolder, path: string): Promise<void> {
  const root = await folder.stat(ROOT);
  if (root !== null) await lchown(folder.at(path), root.uid, root.gid).catch(() => {});
}

export async function makeStateFolder(folder: LocalFolder): Promise<void> {
  if (await hasStateFolder(folder)) return;
  await mkdir(folder.at(STATE_FOLDER), 0o700);
  await giveToOwner(folder, STATE_FOLDER);
  await folder.sync([ROOT]);
}

async function read(folder: LocalFolder, path: string): Promise<unknown> {
  if (!(await hasStateFolder(folder))) return null;
  const file = await unlessMissing(open(folder.at(path), O_RDONLY | O_NOFOLLOW | O_NONBLOCK));
  if (file === null) return null;
  const { buffer, bytesRead } = await file.read(Buffer.alloc(FILE_BYTES)).finally(() => file.close());
  try {
    return JSON.parse(buffer.toString('utf8', 0, bytesRead));
  } catch {
    return null;
  }
}

async function write(folder: LocalFolder, path: string, value: object): Promise<void> {
  await makeStateFolder(folder);
  const isNew = (await folder.stat(path)) === null;
  await overwrite(folder, path, value, O_CREAT);
  if (!isNew) return;
  await giveToOwner(folder, path);
  await folder.sync([path, STATE_FOLDER]);
}

async function overwrite(folder: LocalFolder, path: string, value: object, flags = 0): Promise<void> {
  const file = await open(folder.at(path), O_WRONLY | O_NOFOLLOW | O_NONBLOCK | flags, 0o600);
  try {
    await file.writeFile(`${JSON.stringify(value).padEnd(FILE_BYTES - 1)}\n`);
    await file.datasync();
  } finally {
    await file.close();
  }
}

async function remove(folder: LocalFolder, path: string): Promise<void> {
  if (!(await hasStateFolder(folder)) || (await folder.stat(path)) === null) return;
  await folder.remove(path);
}

export async function readMarker(folder: LocalFolder): Promise<Marker | null> {
  const marker = (await read(folder, MARKER)) as Marker | null;
  if (marker === null || !Object.hasOwn(SHAPES, marker.phase) || !hasShape(marker, SHAPES[marker.phase]))
    return null;
  return marker.phase === 'clearing' && !ASIDE_NAME.test(marker.aside) ? null : marker;
}

export const writeMarker = (folder: LocalFolder, marker: Marker): Promise<void> =>
  write(folder, MARKER, marker);
/** Fails if there is no marker, so that it cannot claim the empty mount point of a folder that was just unmounted. */
export const updateMarker = (folder: LocalFolder, marker: Marker): Promise<void> =>
  overwrite(folder, MARKER, marker);

export async function readFirstMark(folder: LocalFolder): Promise<FirstMark | null> {
  const mark = await read(folder, FIRST);
  return hasShape(mark, { name: 'string', mayBeEmpty: 'boolean' }) ? (mark as FirstMark) : null;
}

export const writeFirstMark = (folder: LocalFolder, mark: FirstMark): Promise<void> =>
  write(folder, FIRST, mark);
export const removeFirstMark = (folder: LocalFolder): Promise<void> => remove(folder, FIRST);

/** The fingerprint of the files when the service last stopped; see `recordStop`. */
export async function readStopMark(folder: LocalFolder): Promise<string | null> {
  return ((await read(folder, STOPPED)) as { fingerprint?: string } | null)?.fingerprint ?? null;
}

export const writeStopMark = (folder: LocalFolder, fingerprint: string): Promise<void> =>
  write(folder, STOPPED, { fingerprint });

/** How a node last saw its files between two terms; see edits.ts. */
export interface IdleMark {
  /** Identifies the marker that it belongs to. */
  readonly term: string;
  readonly fingerprint: string | null;
  readonly isEdited: boolean;
  /** Whether bramble has then left the files to their owner. */
  readonly isLeft: boolean;
}

export async function readIdleMark(folder: LocalFolder): Promise<IdleMark | null> {
  const mark = await read(folder, IDLE);
  return hasShape(mark, { term: 'string', fingerprint: 'string', isEdited: 'boolean', isLeft: 'boolean' })
    ? (mark as IdleMark)
    : null;
}

export const writeIdleMark = (folder: LocalFolder, mark: IdleMark): Promise<void> =>
  write(folder, IDLE, mark);

/** The service's package was removed; see removal.ts. `hasDeleted` is absent in marks written before 0.15.0. */
export interface RemovalMark {
  readonly hasDeleted?: true;
}

export async function readRemovalMark(folder: LocalFolder): Promise<RemovalMark | null> {
  if ((await folder.stat(REMOVED)) === null) return null;
  return hasShape(await read(folder, REMOVED), { hasDeleted: 'boolean' }) ? { hasDeleted: true } : {};
}

export const clearRemovalMark = (folder: LocalFolder): Promise<void> => remove(folder, REMOVED);

export async function writeRemovalMark(folder: LocalFolder, mark: RemovalMark): Promise<void> {
  if (await hasStateFolder(folder)) await write(folder, REMOVED, mark);
}

const isOwnedFile = (value: unknown): value is OwnedFile =>
  Array.isArray(value) && typeof value[0] === 'string' && PACKAGE_NAME.test(value[1] ?? '');

export async function readOwnership(folder: LocalFolder): Promise<Ownership | null> {
  const { files, main } = ((await read(folder, PACKAGES)) ?? {}) as Record<string, unknown>;
  if (!Array.isArray(files)) return null;
  return { files: files.filter(isOwnedFile), main: isOwnedFile(main) ? main : null };
}

/** Resolves to false for a folder without a marker, which may be the mount point of a missing disk. */
export async function writeOwnership(folder: LocalFolder, ownership: Ownership): Promise<boolean> {
  if ((await folder.stat(MARKER)) === null) return false;
  await write(folder, PACKAGES, ownership);
  return true;
}

/**
 * Ends a declaration because the cluster has a save. Otherwise the files would win much later, when the owner deletes
 * the saves. The marker remembers it, so that the files are kept for good if they lose.
 */
export async function overruleFirstMark(folder: LocalFolder): Promise<void> {
  if ((await readFirstMark(folder)) === null) return;
  const marker = await readMarker(folder);
  if (marker?.phase === 'held') await updateMarker(folder, { ...marker, wasDeclared: true });
  // A restore that finds this phase begins a new copy of the kind `original`.
  if (marker?.phase === 'clearing' && /^(unsaved|previous)-/.test(marker.aside))
    await updateMarker(folder, { name: marker.name, exclusions: marker.exclusions, phase: 'filling' });
  await removeFirstMark(folder);
}
