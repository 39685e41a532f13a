/**
 * Decides whether a server may put its files into a directory. It may if the directory is empty or already a server's
 * own.
 *
 * A server's own directory has an identity, or parts of a log, of records or of a snapshot. Missing or damaged parts
 * are found later, when they are read. A first start that did not finish leaves only LEFTOVERS and empty folders.
 */

import { utf8, utf8Text } from '../../base/bytes.ts';
import { type FileSystem, readWhole } from '../fs/file-system.ts';
import { FILES_DIRECTORY, STORE_DIRECTORY } from '../records/format.ts';
import { SNAPSHOT_DIRECTORY } from '../snapshot-file.ts';
import { WAL_DIRECTORY } from '../wal/format.ts';
import { IDENTITY_NAME, IDENTITY_START } from './identity.ts';

/**
 * In these folders the server's files have names that a person would hardly choose. Names in FILES_DIRECTORY prove
 * nothing: they are the names of logs.
 */
const PARTS = [
  [WAL_DIRECTORY, /^[0-9]{16}\.wal(\.new)?$/],
  [SNAPSHOT_DIRECTORY, /^[0-9]{16}\.snapshot(\.new)?$/],
  [STORE_DIRECTORY, /^[0-9]+(-[0-9]+){1,2}\.(data|index)(\.link)?$/],
] as const;
const FOLDERS: readonly string[] = [FILES_DIRECTORY, ...PARTS.map(([name]) => name)];
/**
 * Files of a server that was stopped, that set its damage aside or that never began, and the folder that mkfs creates
 * at the top of a disk.
 */
const LEFTOVERS =
  /^(lock|locked|lock-[0-9]+|identity\.new|reserve|restoring|bramble\.pid|damaged-[0-9]+|doctor-[0-9]+\.tmp|lost\+found)$/;
const NAMED_MAX = 3;

export class OtherThingsError extends Error {
  override readonly name = 'OtherThingsError';
  constructor(directory: string, names: readonly string[]) {
    const named = names.slice(0, NAMED_MAX).join(', ');
    const more = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : '';
    super(`${directory} holds other things (${named}${more})`);
  }
}

/** Throws an OtherThingsError if the directory holds files but is not a server's. Changes nothing. */
export async function refuseOtherThings(fileSystem: FileSystem, directory: string): Promise<void> {
  if ((await fileSystem.status('.')) === null || (await isOwn(fileSystem))) return;
  const others: string[] = [];
  for (const name of await fileSystem.list('.')) {
    const isEmptyFolder = FOLDERS.includes(name) && (await namesIn(fileSystem, name))?.length === 0;
    if (!isEmptyFolder && !LEFTOVERS.test(name)) others.push(name);
  }
  if (others.length > 0) throw new OtherThingsError(directory, others);
}

async function isOwn(fileSystem: FileSystem): Promise<boolean> {
  const identity = await fileSystem.status(IDENTITY_NAME);
  if (identity?.type === 'file') {
    const size = utf8(IDENTITY_START).length;
    const text = utf8Text((await readWhole(fileSystem, IDENTITY_NAME)).subarray(0, size));
    if (text === IDENTITY_START) return true;
  }
  for (const [folder, pattern] of PARTS) {
    if ((await namesIn(fileSystem, folder))?.some((name) => pattern.test(name))) return true;
  }
  return false;
}

/** Returns null if `path` is not a folder. */
async function namesIn(fileSystem: FileSystem, path: string): Promise<readonly string[] | null> {
  return (await fileSystem.status(path))?.type === 'directory' ? fileSystem.list(path) : null;
}
