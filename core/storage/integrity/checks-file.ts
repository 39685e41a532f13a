/**
 * What the checks of this disk have found, in the file `checks`:
 *
 *   the CRC-32C of the rest, 8 hexadecimal digits | a space | `Checks` as JSON
 *
 * The file is replaced atomically, and stays when the data is quarantined, since it describes the disk. No data depends
 * on it: without it, the next check finds the damage again.
 */

import { utf8, utf8Text } from '../../base/bytes.ts';
import { crc32c } from '../../base/crc32c.ts';
import { isUnreadable } from '../fs/damaged-files.ts';
import { type FileSystem, isMissing, readWhole, writeAtomically } from '../fs/file-system.ts';

const NAME = 'checks';

/** The records [from, to) of a log. */
export type Stretch = readonly [id: number, from: number, to: number];

export interface Checks {
  /** When the last check ended and the last repair was made, in milliseconds since 1970. */
  readonly checkedAtMs: number | null;
  readonly repairedAtMs: number | null;
  readonly repairCount: number;
  readonly damaged: readonly Stretch[];
  /** What an unfinished check has yet to read; null if there is none. */
  readonly unchecked: readonly Stretch[] | null;
}

export const NO_CHECKS: Checks = {
  checkedAtMs: null,
  repairedAtMs: null,
  repairCount: 0,
  damaged: [],
  unchecked: null,
};

const withChecksum = (json: string): string => `${crc32c(utf8(json)).toString(16).padStart(8, '0')} ${json}`;

/** Returns null if the file is damaged. */
export async function readChecks(fileSystem: FileSystem): Promise<Checks | null> {
  try {
    const text = utf8Text(await readWhole(fileSystem, NAME)) ?? '';
    const json = text.slice(9);
    return text === withChecksum(json) && json !== '' ? (JSON.parse(json) as Checks) : null;
  } catch (error) {
    if (isMissing(error)) return NO_CHECKS;
    if (isUnreadable(error)) return null;
    throw error;
  }
}

export function writeChecks(fileSystem: FileSystem, checks: Checks): Promise<void> {
  const bytes = utf8(withChecksum(`${JSON.stringify(checks)}\n`));
  return writeAtomically(fileSystem, { directory: '.', name: NAME }, (file) => file.write(bytes, 0));
}
