/**
 * Maps log names to file names in files/. Normally the two are equal.
 *
 * On a case-insensitive file system, as on most Macs and in Windows folders, `Log` and `log` would be one file. There,
 * a name with upper-case letters gets a suffix: a plus sign and a hexadecimal bit mask of their positions, with the
 * first letter in the lowest bit. Log names cannot contain a plus sign.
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

function caseSafeName(log: string): string {
  let capitalsMask = 0n;
  for (const [index, letter] of [...log].entries()) {
    if (letter !== letter.toLowerCase()) capitalsMask |= 1n << BigInt(index);
  }
  return capitalsMask === 0n ? log : `${log}+${capitalsMask.toString(16)}`;
}

/** Detects whether the file system is case-insensitive. The directory files/ must exist. Read-only. */
export async function fileNames(fileSystem: FileSystem): Promise<FileNames> {
  const [folder, upperCaseFolder] = [
    await fileSystem.status(FILES_DIRECTORY),
    await fileSystem.status(FILES_DIRECTORY.toUpperCase()),
  ];
  return upperCaseFolder !== null && upperCaseFolder.identity === folder?.identity ? caseSafeName : plainName;
}
