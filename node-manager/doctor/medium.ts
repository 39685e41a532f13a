/** Detects the type of disk that holds a directory. */

import { readFile, realpath, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';

export type Medium = 'SD card' | 'eMMC' | 'SSD' | 'hard disk' | 'memory' | 'unknown';

/** The statfs(2) types of in-memory file systems: tmpfs and ramfs. */
const IN_MEMORY_FS_TYPES = [0x0102_1994, 0x8584_58f6];
const OVERLAY_FS_TYPE = 0x794c_7630;

export async function detectMedium(path: string): Promise<Medium> {
  const [{ dev }, { type }] = await Promise.all([stat(path), statfs(path)]);
  if (IN_MEMORY_FS_TYPES.includes(type)) return 'memory';
  // An overlay writes to its upper directory, which is on a disk in a container, and in memory on a machine with a
  // read-only root.
  if (type === OVERLAY_FS_TYPE) {
    const mounts = await readFile('/proc/self/mountinfo', 'utf8').catch(() => '');
    const upperPath = upperDirectory(mounts, dev);
    return upperPath === null ? 'unknown' : detectMedium(upperPath).catch(() => 'unknown' as const);
  }
  return deviceMedium(dev);
}

/**
 * `mounts` is the text of proc_pid_mountinfo(5). Returns null if no overlay has this device number, or if the overlay
 * is read-only.
 */
function upperDirectory(mounts: string, device: number): string | null {
  const [major, minor] = splitDeviceNumber(device);
  const line = mounts.split('\n').find((mount) => mount.split(' ')[2] === `${major}:${minor}`);
  return line === undefined ? null : (/[ ,]upperdir=([^, ]+)/.exec(line)?.[1] ?? null);
}

/** Splits a device number as makedev(3) packs it on Linux. */
function splitDeviceNumber(device: number): readonly [major: number, minor: number] {
  return [(device >> 8) & 0xfff, (device & 0xff) | ((device >> 12) & 0xfff00)];
}

async function deviceMedium(device: number): Promise<Medium> {
  const [major, minor] = splitDeviceNumber(device);
  // The kernel gives the major number 0 to file systems without a device, such as network file systems.
  if (major === 0) return 'unknown';
  const folder = await realpath(`/sys/dev/block/${major}:${minor}`).catch(() => null);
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
