/**
 * Detects a file system that has turned read-only, as ext4 does after an error of an SD card. An idle server writes
 * nothing, so it would notice only at the next election, when the cluster needs its vote.
 *
 * Opening a file for writing changes nothing on the disk, and fails on such a file system. The mount's flags would not
 * do: from Linux 6.12, ext4 keeps `rw` after an error.
 */

import { open } from 'node:fs/promises';
import { join } from 'node:path';
import type { Logger } from '../../core/base/ports.ts';
import { IDENTITY_NAME } from '../../core/storage/directory/identity.ts';

const CHECK_INTERVAL_MS = 5_000;

/** After an error, ext4 reports EIO in Linux 6.12 to 6.14, as XFS does. */
export const isDiskFailure = ({ code }: NodeJS.ErrnoException): boolean => code === 'EROFS' || code === 'EIO';

/** The server keeps running, so that it can report the cause. It exits at its next write. */
export function watchDisk(dataDir: string, logger: Logger): { readonly isReadOnly: boolean } {
  const disk = { isReadOnly: false };
  const check = async (): Promise<void> => {
    const error = await open(join(dataDir, IDENTITY_NAME), 'r+')
      .then((file) => file.close())
      .catch((error: NodeJS.ErrnoException) => error);
    const isReadOnly = error !== undefined && isDiskFailure(error);
    if (isReadOnly && !disk.isReadOnly)
      logger.log('error', `The disk is read-only: ${error.message}`, { do: 'run sudo bramble doctor' });
    disk.isReadOnly = isReadOnly;
    setTimeout(check, CHECK_INTERVAL_MS).unref();
  };
  setTimeout(check, CHECK_INTERVAL_MS).unref();
  return disk;
}
