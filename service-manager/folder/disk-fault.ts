/** Finds out whether a folder's disk is read-only or returns I/O errors. It writes nothing, and starts no program. */

import { readFileSync } from 'node:fs';
import { access, constants, open, stat } from 'node:fs/promises';
import type { DiskFault } from '../records/disk-faults.ts';
import { STATE_FOLDER } from './exclusions.ts';
import { codeOf } from './file-calls.ts';

const { O_NOFOLLOW, O_NONBLOCK, O_RDONLY, W_OK } = constants;

/** Any other error, such as that of a missing folder, says nothing about the disk. */
const FAULTS: Readonly<Record<string, DiskFault>> = { EROFS: 'read-only', EIO: 'io-errors' };

/**
 * From Linux 6.15, ext4 stays mounted `rw` after an error, and only its options tell. `mountInfo` is the text of
 * proc_pid_mountinfo(5), and `device` is encoded as by makedev(3).
 */
export function findMountFault(device: bigint, mountInfo: string): DiskFault | null {
  const major = (device >> 8n) & 0xfffn;
  const minor = (device & 0xffn) | ((device >> 12n) & 0xfff00n);
  const options = new RegExp(`^\\d+ \\d+ ${major}:${minor} .* (\\S+)$`, 'm').exec(mountInfo)?.[1]?.split(',');
  if (options?.includes('shutdown')) return 'io-errors';
  return options?.includes('emergency_ro') ? 'read-only' : null;
}

export async function findDiskFault(path: string): Promise<DiskFault | null> {
  const tests: Promise<DiskFault | null>[] = [
    // A file system that has shut down refuses to open a file, even a cached one.
    open(`${path}/${STATE_FOLDER}/state`, O_RDONLY | O_NOFOLLOW | O_NONBLOCK)
      .then((file) => file.close())
      .then(() => null),
    access(path, W_OK).then(() => null),
    stat(path, { bigint: true }).then(({ dev }) =>
      findMountFault(dev, readFileSync('/proc/self/mountinfo', 'latin1')),
    ),
  ];
  const faults = await Promise.all(
    tests.map((test) => test.catch((error: unknown) => FAULTS[codeOf(error)])),
  );
  return faults.find(Boolean) ?? null;
}
