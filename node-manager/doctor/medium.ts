/** Detects the type of disk that holds a directory. */

import { readFile, realpath, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { deviceNumbers, readMounts } from '../../host/linux/mounts.ts';

export type Medium = 'SD card' | 'eMMC' | 'SSD' | 'hard disk' | 'memory' | 'unknown';

/** The statfs(2) types of in-memory file systems: tmpfs and ramfs. */
const IN_MEMORY_FS_TYPES = [0x0102_1994, 0x8584_58f6];
const OVERLAY_FS_TYPE = 0x794c_7630;
const UPPER_OPTION = 'upperdir=';

export async function detectMedium(path: string): Promise<Medium> {
  const [{ dev }, { type }] = await Promise.all([stat(path), statfs(path)]);
  if (IN_MEMORY_FS_TYPES.includes(type)) return 'memory';
  // An overlay writes to its upper directory, which is on a disk in a container, and in memory on a machine with a
  // read-only root.
  if (type === OVERLAY_FS_TYPE) {
    const { options = [] } = readMounts().find(({ device }) => device === deviceNumbers(dev)) ?? {};
    // A read-only overlay has no upper directory.
    const upperPath = options.find((option) => option.startsWith(UPPER_OPTION))?.slice(UPPER_OPTION.length);
    return upperPath === undefined ? 'unknown' : detectMedium(upperPath).catch(() => 'unknown' as const);
  }
  return deviceMedium(dev);
}

async function deviceMedium(device: number): Promise<Medium> {
  const numbers = deviceNumbers(device);
  // The kernel gives the major number 0 to file systems without a device, such as network file systems.
  if (numbers.startsWith('0:')) return 'unknown';
  const folder = await realpath(`/sys/dev/block/${numbers}`).catch(() => null);
  if (folder === null) return 'unknown';
  const readAttribute = async (name: string): Promise<string | null> => {
    for (const directory of [folder, join(folder, '..')]) {
      const text = await readFile(join(directory, name), 'utf8').catch(() => null);
      if (text !== null) return text.trim();
    }
    return null;
  };
  const cardType = await readAttribute('device/type');
  if (cardType === 'SD') return 'SD card';
  if (cardType === 'MMC') return 'eMMC';
  const rotational = await readAttribute('queue/rotational');
  return rotational === '1' ? 'hard disk' : rotational === '0' ? 'SSD' : 'unknown';
}
