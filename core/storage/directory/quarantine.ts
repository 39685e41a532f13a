/**
 * Moves the contents of a damaged directory aside, so that the server can begin anew as if with another disk:
 *
 *   damaged-1/   identity, files/, store/, snapshots/, wal/, as far as they exist
 *
 * The identity is moved first and the log last. A crash in between leaves a log without its identity. That is damage
 * again, and the rest is moved into the folder with the next number. So a directory that is half moved never looks
 * sound or new.
 */

import type { FileSystem } from '../fs/file-system.ts';
import { FILES_DIRECTORY, STORE_DIRECTORY } from '../records/format.ts';
import { SNAPSHOT_DIRECTORY } from '../snapshot-file.ts';
import { WAL_DIRECTORY } from '../wal/format.ts';
import { IDENTITY_NAME } from './identity.ts';

const MOVED = [IDENTITY_NAME, FILES_DIRECTORY, STORE_DIRECTORY, SNAPSHOT_DIRECTORY, WAL_DIRECTORY];
const FOLDER_PATTERN = /^damaged-[1-9][0-9]*$/;
/** The server removes these folders once it can vote again. A disk that fills this many before then is dying. */
const FOLDERS_MAX = 5;

export function isSetAside(name: string): boolean {
  return FOLDER_PATTERN.test(name);
}

/**
 * Moves everything but the lock and the reserve into a new folder. Returns its name, or null if there are too many
 * already.
 */
export async function setAside(fileSystem: FileSystem): Promise<string | null> {
  const taken = (await fileSystem.list('.')).filter(isSetAside);
  if (taken.length >= FOLDERS_MAX) return null;
  const numbers = taken.map((name) => Number(name.slice('damaged-'.length)));
  const folder = `damaged-${Math.max(0, ...numbers) + 1}`;
  await fileSystem.makeDirectory(folder);
  for (const name of MOVED) {
    if ((await fileSystem.status(name)) === null) continue;
    await fileSystem.rename(name, `${folder}/${name}`);
    await fileSystem.syncDirectory('.');
  }
  await fileSystem.syncDirectory(folder);
  return folder;
}
