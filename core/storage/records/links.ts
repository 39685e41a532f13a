/**
 * Maintains files/: hard links to each log's last data file, for users to read. file-names.ts chooses the names.
 * Files that bramble did not create are preserved, and renamed if a log needs their name.
 */

import { assert } from '../../base/assert.ts';
import { equalBytes } from '../../base/bytes.ts';
import { CONCURRENT_FILE_OPERATIONS_MAX, FILE_CHUNK_BYTES } from '../../base/limits.ts';
import type { Logger } from '../../base/ports.ts';
import { forEachConcurrently } from '../fs/concurrency.ts';
import { type FileSource, readPart } from '../fs/damaged-files.ts';
import { errorCode, type FileStatus, type FileSystem, withFile } from '../fs/file-system.ts';
import { type FileNames, isFileName } from './file-names.ts';
import { FILES_DIRECTORY } from './format.ts';

/** Whether the file under `name`, with this inode identity, is one of the server's data files. */
export type IsDataFile = (identity: string, name: string) => Promise<boolean>;

/** The paths of the logs' data files, by their names in files/. */
export interface NamedFiles {
  readonly wanted: ReadonlyMap<string, string>;
  /**
   * The same paths by plain log name, which is the file name if the directory was copied from a case-sensitive file
   * system.
   */
  readonly former: ReadonlyMap<string, string>;
}

export function namedFiles(
  logs: Iterable<{ readonly name: string; readonly path: string }>,
  fileName: FileNames,
): NamedFiles {
  const wanted = new Map<string, string>();
  const former = new Map<string, string>();
  for (const { name, path } of logs) {
    wanted.set(fileName(name), path);
    former.set(name, path);
  }
  return { wanted, former };
}

function linkPath(name: string): string {
  return `${FILES_DIRECTORY}/${name}`;
}

/** Atomically links files/`name` to the file at `path`. If the name exists, changes nothing and returns false. */
export async function createLink(
  fileSystem: FileSystem,
  { name, path }: { readonly name: string; readonly path: string },
): Promise<boolean> {
  assert(isFileName(name), () => `${JSON.stringify(name)} is not a valid log file name`);
  try {
    await fileSystem.link(path, linkPath(name));
    return true;
  } catch (error) {
    if (errorCode(error) === 'EEXIST') return false;
    throw error;
  }
}

/**
 * Links files/`name` to the file at `path`. If the name exists and `isDataFile` identifies it as one of the server's
 * own files, it is replaced atomically.
 */
export async function replaceLink(
  fileSystem: FileSystem,
  options: {
    readonly name: string;
    readonly path: string;
    readonly isDataFile: IsDataFile;
    readonly logger: Logger;
  },
): Promise<void> {
  const { name, path, isDataFile, logger } = options;
  assert(isFileName(name), () => `${JSON.stringify(name)} is not a valid log file name`);
  const target = linkPath(name);
  const [wanted, existing] = [await fileSystem.status(path), await fileSystem.status(target)];
  // The repair of a missing file links it again.
  if (wanted === null || existing?.identity === wanted.identity) return;
  const isReplaceable =
    existing === null ||
    (await isDataFile(existing.identity, name)) ||
    (await isCopy(fileSystem, { ...existing, path: target }, path));
  if (!isReplaceable) await moveAside(fileSystem, name, logger);
  const temporary = `${path}.link`;
  if ((await fileSystem.status(temporary)) !== null) await fileSystem.remove(temporary);
  await fileSystem.link(path, temporary);
  await fileSystem.rename(temporary, target);
}

/**
 * Whether the file is a prefix of the log. Copying a directory with `scp` or `cp -r` turns each hard link into such a
 * file. If these copies were preserved, every log would be stored twice.
 */
async function isCopy(
  fileSystem: FileSystem,
  { path, size, type }: FileStatus & { readonly path: string },
  original: string,
): Promise<boolean> {
  if (type !== 'file') return false;
  const files: FileSource = { use: (name, work) => withFile(fileSystem, name, 'read', work) };
  for (let at = 0; at < size; at += FILE_CHUNK_BYTES) {
    const read = (name: string) => readPart(files, name, at, Math.min(FILE_CHUNK_BYTES, size - at));
    const [copy, expected] = await Promise.all([read(path), read(original)]);
    if (copy.gap !== null || !equalBytes(copy.bytes, expected.bytes)) return false;
  }
  return true;
}

/**
 * Renames a file that bramble did not create. Log names cannot start with a dot, so the new name never collides with
 * one.
 */
async function moveAside(fileSystem: FileSystem, name: string, logger: Logger): Promise<void> {
  for (let count = 1; ; count++) {
    const displacedPath = linkPath(`.displaced-${name}-${count}`);
    if ((await fileSystem.status(displacedPath)) !== null) continue;
    await fileSystem.rename(linkPath(name), displacedPath);
    logger.log('warn', 'renamed a file in files/ that bramble did not create, because a log needs its name', {
      name,
      movedTo: displacedPath,
    });
    return;
  }
}

/** Removes files/`name` if it is a link to one of the server's own files. */
export async function removeLink(
  fileSystem: FileSystem,
  options: { readonly name: string; readonly isDataFile: IsDataFile; readonly logger: Logger },
): Promise<void> {
  const existing = await fileSystem.status(linkPath(options.name));
  if (existing === null) return;
  if (await options.isDataFile(existing.identity, options.name)) {
    await fileSystem.remove(linkPath(options.name));
    return;
  }
  options.logger.log(
    'warn',
    'kept a file in files/ that bramble did not create, although it has the name of a deleted log',
    {
      name: options.name,
    },
  );
}

/**
 * Repairs files/ after a crash, so that its links to the server's files are exactly the `wanted` ones. `isDataFile`
 * recognizes all data files in the store, including those about to be removed. A copy of a log under a `former` name is
 * removed.
 */
export async function reconcileLinks(
  fileSystem: FileSystem,
  options: NamedFiles & { readonly isDataFile: IsDataFile; readonly logger: Logger },
): Promise<void> {
  const { wanted, former, isDataFile, logger } = options;
  const names = (await fileSystem.list(FILES_DIRECTORY)).filter((name) => !wanted.has(name));
  await forEachConcurrently(names, CONCURRENT_FILE_OPERATIONS_MAX, async (name) => {
    const status = await fileSystem.status(linkPath(name));
    if (status === null) return;
    const original = former.get(name);
    const isFormerCopy =
      original !== undefined && (await isCopy(fileSystem, { ...status, path: linkPath(name) }, original));
    if (isFormerCopy || (await isDataFile(status.identity, name))) await fileSystem.remove(linkPath(name));
    else if (!name.startsWith('.')) {
      logger.log('warn', 'kept a file in files/ that bramble did not create', { name });
    }
  });
  await forEachConcurrently(wanted, CONCURRENT_FILE_OPERATIONS_MAX, ([name, path]) =>
    replaceLink(fileSystem, { name, path, isDataFile, logger }),
  );
}
