/**
 * Quarantines the contents of a corrupt data directory, so that the server can start empty, as if on a new disk:
 *
 *   damaged-1/   identity, files/, store/, snapshots/, wal/, where they exist
 *
 * The identity file is moved first and the WAL last. A crash in between leaves a WAL without an identity. That also
 * counts as corruption, so the rest is moved into the next numbered directory. A partly moved directory therefore never
 * looks intact or new.
 */

import type { FileSystem } from '../fs/file-system.ts';
import { FILES_DIRECTORY, STORE_DIRECTORY } from '../records/format.ts';
import { SNAPSHOT_DIRECTORY } from '../snapshot-file.ts';
import { WAL_DIRECTORY } from '../wal/format.ts';
import { IDENTITY_NAME } from './identity.ts';

const MOVE_ORDER = [IDENTITY_NAME, FILES_DIRECTORY, STORE_DIRECTORY, SNAPSHOT_DIRECTORY, WAL_DIRECTORY];
const QUARANTINE_NAME_PATTERN = /^damaged-[1-9][0-9]*$/;
/** The server removes these directories once it can vote again. A disk that accumulates this many is failing. */
const QUARANTINE_DIRECTORIES_MAX = 5;

export function isQuarantineDirectory(name: string): boolean {
  return QUARANTINE_NAME_PATTERN.test(name);
}

/**
 * Moves everything except the lock and the reserve file into a new quarantine directory. Returns its name, or null if
 * there are already too many.
 */
export async function quarantine(fileSystem: FileSystem): Promise<string | null> {
  const existing = (await fileSystem.list('.')).filter(isQuarantineDirectory);
  if (existing.length >= QUARANTINE_DIRECTORIES_MAX) return null;
  const numbers = existing.map((name) => Number(name.slice('damaged-'.length)));
  const folder = `damaged-${Math.max(0, ...numbers) + 1}`;
  await fileSystem.makeDirectory(folder);
  for (const name of MOVE_ORDER) {
    if ((await fileSystem.status(name)) === null) continue;
    await fileSystem.rename(name, `${folder}/${name}`);
    await fileSystem.syncDirectory('.');
  }
  await fileSystem.syncDirectory(folder);
  return folder;
}
