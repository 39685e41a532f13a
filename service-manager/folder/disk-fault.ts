/**
 * Finds out whether a folder's disk is read-only or returns I/O errors. It starts no program, and leaves nothing in the
 * folder, which may be the mount point of a missing disk. It writes only once after each error that ext4 has counted.
 */

import { readFileSync, realpathSync } from 'node:fs';
import { access, constants, open, stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { deviceNumbers, type Mount, readMounts } from '../../host/linux/mounts.ts';
import type { DiskFault } from '../records/disk-faults.ts';
import { STATE_FOLDER } from './exclusions.ts';
import { codeOf } from './file-calls.ts';

const { O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK, O_RDONLY, O_WRONLY, W_OK } = constants;
/** Creates a file without a name. Node lacks the constant. */
const O_TMPFILE = 0o20000000 | O_DIRECTORY;

/** Any other error, such as that of a missing folder, says nothing about the disk. */
const FAULTS: Readonly<Record<string, DiskFault>> = { EROFS: 'read-only', EIO: 'io-errors' };

/** For each device, the number of errors after which it has still accepted a write. */
const survivedErrors = new Map<bigint, string>();

/** From Linux 6.15, ext4 stays mounted `rw` after an error, and only its options tell. */
export function findMountFault(device: bigint, mounts: readonly Mount[]): DiskFault | null {
  const options = mounts.find((mount) => mount.device === deviceNumbers(device))?.options;
  if (options?.includes('shutdown')) return 'io-errors';
  return options?.includes('emergency_ro') ? 'read-only' : null;
}

/**
 * A file system that has shut down refuses to open a file, even a cached one. On Linux 6.12, ext4 does that after any
 * error, and its options do not tell. A node that has never held the service has no marker to open, so it syncs the
 * folder instead, which is refused too, and has nothing to write on an idle disk.
 */
async function useDisk(path: string): Promise<void> {
  try {
    await (await open(`${path}/${STATE_FOLDER}/state`, O_RDONLY | O_NOFOLLOW | O_NONBLOCK)).close();
  } catch (error) {
    if (codeOf(error) !== 'ENOENT') throw error;
    const folder = await open(path, O_RDONLY | O_DIRECTORY);
    await folder.datasync().finally(() => folder.close());
  }
}

/** Later versions of Linux 6.1 refuse only writes. The count alone proves nothing, because it lasts until a repair. */
async function writeAfterError(path: string, device: bigint): Promise<void> {
  const name = basename(realpathSync(`/sys/dev/block/${deviceNumbers(device)}`));
  const errors = readFileSync(`/sys/fs/ext4/${name}/errors_count`, 'latin1').trim();
  if (errors === (survivedErrors.get(device) ?? '0')) return;
  await (await open(path, O_TMPFILE | O_WRONLY, 0o600)).close();
  survivedErrors.set(device, errors);
}

export async function findDiskFault(path: string): Promise<DiskFault | null> {
  const device = stat(path, { bigint: true }).then(({ dev }) => dev);
  const tests: Promise<DiskFault | null>[] = [
    useDisk(path).then(() => null),
    access(path, W_OK).then(() => null),
    device.then((dev) => findMountFault(dev, readMounts())),
    device.then((dev) => writeAfterError(path, dev)).then(() => null),
  ];
  const faults = await Promise.all(
    tests.map((test) => test.catch((error: unknown) => FAULTS[codeOf(error)])),
  );
  return faults.find(Boolean) ?? null;
}
