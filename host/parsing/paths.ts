/**
 * Resolves relative paths. npm runs a script in the package's directory and stores the user's directory in INIT_CWD.
 * For bramble's own npm scripts, paths are relative to INIT_CWD, unless a test or script has since changed directory.
 *
 * INIT_CWD is not passed on to CMD, which runs in a different directory.
 */

import { existsSync, realpathSync, statSync } from 'node:fs';
import { dirname, join, resolve, sep } from 'node:path';
import process from 'node:process';
import type { Logger } from '../../core/base/ports.ts';
import {
  DirectoryInUseError,
  type DirectoryLock,
  lockDirectory,
} from '../../core/storage/directory/directory-lock.ts';
import { rootedFileSystem } from '../../core/storage/fs/file-system.ts';
import { makeDirectory, realFileSystem } from '../../core/storage/fs/real-file-system.ts';
import { CommandError, EXIT } from '../process/exit.ts';

/**
 * Returns the base of relative paths. `checkout` is a top-level folder of the source checkout; null in a single binary.
 */
export function startFolder(
  environment: Readonly<Record<string, string | undefined>>,
  checkout: string | null,
): string {
  const folder = workingFolder();
  const invocationFolder = isOwnScript(environment.npm_package_json, { checkout, folder })
    ? environment.INIT_CWD
    : '';
  if (invocationFolder && statSync(invocationFolder, { throwIfNoEntry: false })?.isDirectory() === true)
    return invocationFolder;
  return folder;
}

/** Refers to the working directory when it has no path, or none that Node can represent. */
export const PROC_SELF_CWD = '/proc/self/cwd';

/**
 * Returns the working directory. A job may outlive the directory it started in (a replaced release), and most commands
 * do not need one. If the directory was removed or its path is not UTF-8, returns PROC_SELF_CWD, which still lets CMD
 * start there. In a removed directory, opening a relative path reports it as missing.
 */
function workingFolder(): string {
  try {
    const folder = process.cwd();
    if (existsSync(folder)) return folder;
  } catch {}
  return PROC_SELF_CWD;
}

/**
 * Whether npm is running one of bramble's own scripts: `manifest` is a package.json of the checkout, and the working
 * directory is its folder. npm uses the package.json nearest to where it was invoked.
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

/** Quotes a path for a shell, for use in a command line that the user copies. */
export function shellWord(path: string): string {
  return /^[\w@%+=:,./-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`;
}

/** Creates a directory that the user passed to a command. */
export async function makeUsable(directory: string): Promise<void> {
  try {
    await makeDirectory(directory);
  } catch (error) {
    throw new CommandError(`Cannot use directory ${directory}: ${(error as Error).message}`, EXIT.no);
  }
}

/** Creates the directory and locks it against other processes. */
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
