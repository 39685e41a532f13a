/**
 * Creates, replaces and removes files so that a power cut after the call cannot undo it. A name belongs to its folder, so
 * syncing the file is not enough. lint/durability.jsonc forbids the plain calls, and lists the exceptions.
 *
 * The calls block while the disk is busy. A process that renews a lease uses those of `LocalFolder` instead.
 */

import * as fs from 'node:fs';
import { dirname, resolve } from 'node:path';
import process from 'node:process';

export interface Access {
  /** The exact mode, whatever the umask. */
  readonly mode: number;
  readonly owner?: readonly [uid: number, gid: number];
}

/** A user may write to a folder without the right to open it, and some shared folders cannot be synced. */
const CANNOT_SYNC = ['EACCES', 'EPERM', 'EINVAL', 'ENOTSUP', 'ENOSYS', 'EBADF'];

function syncOne(path: string): void {
  // Windows syncs neither a folder nor a file that is open only for reading.
  if (process.platform === 'win32') return;
  let file: number | undefined;
  try {
    file = fs.openSync(path, 'r');
    fs.fsyncSync(file);
  } catch (error) {
    if (!CANNOT_SYNC.includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
  } finally {
    if (file !== undefined) fs.closeSync(file);
  }
}

/** For what another program has created, perhaps with its parents: syncs it and the folders above it on its disk. */
export function makeDurable(path: string): void {
  const { dev } = fs.statSync(path);
  for (let each = fs.realpathSync(path); fs.statSync(each).dev === dev; each = dirname(each)) {
    syncOne(each);
    if (each === dirname(each)) return;
  }
}

/** Also creates the parents. Returns false if the folder existed. */
export function createFolder(path: string, mode = 0o777): boolean {
  const isNew = fs.mkdirSync(path, { recursive: true, mode }) !== undefined;
  if (isNew) makeDurable(path);
  return isNew;
}

function writeNew(path: string, text: string | Uint8Array, access?: Access): void {
  // `wx` fails if anything exists at the path, even a dangling link. So no other user can choose where the text goes.
  const file = fs.openSync(path, 'wx', access?.mode);
  try {
    if (access !== undefined) fs.fchmodSync(file, access.mode);
    if (access?.owner !== undefined) fs.fchownSync(file, ...access.owner);
    fs.writeFileSync(file, text);
    fs.fsyncSync(file);
  } catch (error) {
    try {
      fs.unlinkSync(path);
    } catch {
      // The first error names the cause.
    }
    throw error;
  } finally {
    fs.closeSync(file);
  }
}

/** Fails with EEXIST if the name is taken. */
export function createFile(path: string, text: string | Uint8Array, access?: Access): void {
  writeNew(path, text, access);
  syncOne(dirname(path));
}

/** After a power cut during the call, the file has its old or its new content. */
export function replaceFile(path: string, text: string | Uint8Array, access?: Access): void {
  const draft = `${path}.new`;
  fs.rmSync(draft, { force: true });
  writeNew(draft, text, access);
  commitDraft(draft, path);
}

/** The last step of `replaceFile`, for a caller that has written and synced the draft itself, in the same folder. */
export function commitDraft(draft: string, path: string): void {
  fs.renameSync(draft, path);
  syncOne(dirname(path));
}

export function replaceWithLink(path: string, target: string): void {
  fs.rmSync(path, { force: true });
  fs.symlinkSync(target, path);
  syncOne(dirname(path));
}

export function setFileTime(path: string, time: Date | number): void {
  fs.utimesSync(path, time, time);
  syncOne(path);
}

/** A missing file is no error. Its folder is still synced, because a command that was killed may have removed it. */
export function removeFile(path: string, { recursive = false } = {}): void {
  fs.rmSync(path, { force: true, recursive });
  if (fs.existsSync(dirname(path))) syncOne(dirname(path));
}

export function removeEmptyFolder(path: string): void {
  fs.rmdirSync(path);
  syncOne(dirname(resolve(path)));
}
