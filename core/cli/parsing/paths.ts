/**
 * Finds the folder in which relative paths begin. npm runs a script in the package's own folder, and puts the folder in
 * which the user called npm into INIT_CWD. If the script is this program's own, the user means the folder of INIT_CWD.
 * If a test or a script has gone to another folder since, that folder counts.
 *
 * bramble does not pass INIT_CWD on to CMD, since CMD runs in another folder.
 */

import { existsSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { dirname, join, resolve, sep } from 'node:path';
import process from 'node:process';
import type { Logger } from '../../base/ports.ts';
import {
  DirectoryInUseError,
  type DirectoryLock,
  lockDirectory,
} from '../../storage/directory/directory-lock.ts';
import { rootedFileSystem } from '../../storage/fs/file-system.ts';
import { makeDirectory, realFileSystem } from '../../storage/fs/real-file-system.ts';
import { decodeText } from '../io/text.ts';
import { CommandError, EXIT } from '../process/exit.ts';

/** `checkout`: the folder of one of the checkout's packages; null in a single binary. */
export function startFolder(
  environment: Readonly<Record<string, string | undefined>>,
  checkout: string | null,
): string {
  const folder = workingFolder();
  const called = isOwnScript(environment.npm_package_json, { checkout, folder }) ? environment.INIT_CWD : '';
  if (called && statSync(called, { throwIfNoEntry: false })?.isDirectory() === true) return called;
  return folder;
}

/**
 * The working folder of the process that uses this path. It stands for a folder that has no path, or none that Node can
 * express.
 */
export const UNNAMED_FOLDER = '/proc/self/cwd';

/**
 * Returns the working folder. A job may outlive the folder in which it began (a release that was replaced), and most
 * commands need no folder. A removed folder has no path of its own, and Node cannot express a path that is not UTF-8.
 * For both, UNNAMED_FOLDER still leads the system to the folder, so that CMD begins there. In a removed folder, a
 * command that opens a relative path reports the path as missing.
 */
function workingFolder(): string {
  try {
    const folder = process.cwd();
    if (existsSync(folder)) return folder;
  } catch {}
  return UNNAMED_FOLDER;
}

/**
 * Whether `manifest` belongs to a package of the checkout, and the working folder is that package's. Every package of
 * the checkout has the script, and npm takes the one nearest to the folder in which it was called.
 */
function isOwnScript(
  manifest: string | undefined,
  { checkout, folder }: { readonly checkout: string | null; readonly folder: string },
): boolean {
  if (manifest === undefined || checkout === null) return false;
  try {
    const script = realpathSync(manifest);
    return script.startsWith(join(dirname(checkout), sep)) && dirname(script) === realpathSync(folder);
  } catch {
    return false;
  }
}

export function fromFolder(folder: string, path: string): string {
  return resolve(folder, path);
}

/** Writes a path as a shell reads it, for a line that the user copies. */
export function shellWord(path: string): string {
  return /^[\w@%+=:,./-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`;
}

export function readTextFile(folder: string, path: string): string {
  return decodeText(readFileSync(resolve(folder, path)));
}

/** Makes a directory that the user gave to a command. */
export async function makeUsable(directory: string): Promise<void> {
  try {
    await makeDirectory(directory);
  } catch (error) {
    throw new CommandError(`Cannot use directory ${directory}: ${(error as Error).message}`, EXIT.no);
  }
}

/** Makes the directory too, and keeps every other process from using it until the lock is released. */
export async function makeOwn(directory: string, logger: Logger): Promise<DirectoryLock> {
  await makeUsable(directory);
  const fileSystem = rootedFileSystem(realFileSystem, directory, () => {});
  try {
    return await lockDirectory({ fileSystem, directory, logger });
  } catch (error) {
    const { message } = error as Error;
    const isInUse = error instanceof DirectoryInUseError;
    throw new CommandError(isInUse ? message : `Cannot use directory ${directory}: ${message}`, EXIT.no);
  }
}
