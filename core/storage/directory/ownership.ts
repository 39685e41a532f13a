/**
 * Checks that a directory is safe to use as a data directory: it is either empty or already a server's.
 *
 * A server's directory has an identity file, or WAL, record or snapshot files. Missing or corrupt files are detected
 * later, when they are read. An interrupted first start leaves only LEFTOVERS and empty subdirectories.
 */

import { utf8, utf8Text } from '../../base/bytes.ts';
import { readPart, uncachedFiles } from '../fs/damaged-files.ts';
import type { FileSystem } from '../fs/file-system.ts';
import { FILES_DIRECTORY, STORE_DIRECTORY } from '../records/format.ts';
import { SNAPSHOT_DIRECTORY } from '../snapshot-file.ts';
import { WAL_DIRECTORY } from '../wal/format.ts';
import { IDENTITY_NAME, IDENTITY_PREFIX } from './identity.ts';

/**
 * File names that a user is unlikely to choose, by subdirectory. Names in FILES_DIRECTORY prove nothing, because they
 * are log names.
 */
const FILE_PATTERNS = [
  [WAL_DIRECTORY, /^[0-9]{16}\.wal(\.new)?$/],
  [SNAPSHOT_DIRECTORY, /^[0-9]{16}\.snapshot(\.new)?$/],
  [STORE_DIRECTORY, /^[0-9]+(-[0-9]+){1,2}\.(data|index)(\.link)?$/],
] as const;
const SUBDIRECTORIES: readonly string[] = [FILES_DIRECTORY, ...FILE_PATTERNS.map(([name]) => name)];
/**
 * Files left by a server that stopped, quarantined corrupt data or never finished starting, and the directory that mkfs
 * creates at the root of a file system.
 */
const LEFTOVERS =
  /^(lock|locked|lock-[0-9]+|identity\.new|checks(\.new)?|reserve|restoring|first-day(\.new)?|bramble\.pid|damaged-[0-9]+|doctor-[0-9]+\.tmp|lost\+found)$/;
const LISTED_NAMES_MAX = 3;

export class ForeignFilesError extends Error {
  override readonly name = 'OtherThingsError';
  constructor(directory: string, names: readonly string[]) {
    const listedNames = names.slice(0, LISTED_NAMES_MAX).join(', ');
    const more = names.length > LISTED_NAMES_MAX ? ` and ${names.length - LISTED_NAMES_MAX} more` : '';
    super(`${directory} contains unrelated files (${listedNames}${more})`);
  }
}

/** Throws a ForeignFilesError if the directory is not empty and is not a server's. Read-only. */
export async function assertNoForeignFiles(fileSystem: FileSystem, directory: string): Promise<void> {
  if ((await fileSystem.status('.')) === null || (await isDataDirectory(fileSystem))) return;
  const foreignNames: string[] = [];
  for (const name of await fileSystem.list('.')) {
    const isEmptyFolder = SUBDIRECTORIES.includes(name) && (await namesIn(fileSystem, name))?.length === 0;
    if (!isEmptyFolder && !LEFTOVERS.test(name)) foreignNames.push(name);
  }
  if (foreignNames.length > 0) throw new ForeignFilesError(directory, foreignNames);
}

async function isDataDirectory(fileSystem: FileSystem): Promise<boolean> {
  const identity = await fileSystem.status(IDENTITY_NAME);
  if (identity?.type === 'file') {
    const size = utf8(IDENTITY_PREFIX).length;
    const { bytes } = await readPart(uncachedFiles(fileSystem), IDENTITY_NAME, 0, size);
    if (utf8Text(bytes) === IDENTITY_PREFIX) return true;
  }
  for (const [folder, pattern] of FILE_PATTERNS) {
    if ((await namesIn(fileSystem, folder))?.some((name) => pattern.test(name))) return true;
  }
  return false;
}

/** Returns null if `path` is not a folder. */
async function namesIn(fileSystem: FileSystem, path: string): Promise<readonly string[] | null> {
  return (await fileSystem.status(path))?.type === 'directory' ? fileSystem.list(path) : null;
}
