/**
 * The names that logs have in files/. A log's file is called as the log is.
 *
 * Where the file system ignores capitals, as on most Macs and in Windows folders, `Log` and `log` would be one file.
 * There a name with capitals gets a suffix that tells them: a plus sign, and a hexadecimal number whose bits stand for
 * the capital letters, the first letter's bit being the lowest. No log's name has a plus sign.
 */

import { NAME_PATTERN } from '../../base/limits.ts';
import type { FileSystem } from '../fs/file-system.ts';
import { FILES_DIRECTORY } from './format.ts';

/** Returns the name of a log's file. */
export type FileNames = (log: string) => string;

const plainName: FileNames = (log) => log;

/** Whether a log's file can have this name. */
export function isFileName(name: string): boolean {
  return NAME_PATTERN.test(name.replace(/\+[0-9a-f]{1,16}$/, ''));
}

function nameWithCapitals(log: string): string {
  let capitals = 0n;
  for (const [index, letter] of [...log].entries()) {
    if (letter !== letter.toLowerCase()) capitals |= 1n << BigInt(index);
  }
  return capitals === 0n ? log : `${log}+${capitals.toString(16)}`;
}

/** Finds out whether this file system ignores capitals. The folder files/ must exist. Changes nothing. */
export async function fileNames(fileSystem: FileSystem): Promise<FileNames> {
  const [folder, other] = [
    await fileSystem.status(FILES_DIRECTORY),
    await fileSystem.status(FILES_DIRECTORY.toUpperCase()),
  ];
  return other !== null && other.identity === folder?.identity ? nameWithCapitals : plainName;
}
