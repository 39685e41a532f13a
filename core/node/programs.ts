/**
 * Finds the external programs that bramble uses. Debian installs some of them (haproxy, tc, sfdisk) in sbin
 * directories, which an ordinary user's PATH lacks. A user's CMD is not looked up here: it must resolve as in a shell.
 */

import { accessSync, constants, statSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import process from 'node:process';

const SBIN_DIRECTORIES = ['/usr/local/sbin', '/usr/sbin', '/sbin'];

/** Returns the path of an executable file in `searchPath` or, failing that, in an sbin directory; null if none exists. */
export function findProgram(name: string, searchPath = process.env.PATH ?? '/usr/bin:/bin'): string | null {
  const directories = [...searchPath.split(delimiter).filter((entry) => entry !== ''), ...SBIN_DIRECTORIES];
  return directories.map((directory) => join(directory, name)).find(isExecutableFile) ?? null;
}

/** The file to pass to `spawn`. A missing program keeps its name, so that `spawn` reports ENOENT for it. */
export function programPath(name: string): string {
  return findProgram(name) ?? name;
}

function isExecutableFile(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}
