// The destination of --device: a block device that is safe to overwrite, or a new image file. A placeholder from
// mktemp or truncate counts as new. Everything else is refused.

import {
  constants,
  createReadStream,
  existsSync,
  lstatSync,
  realpathSync,
  rmSync,
  statfsSync,
  statSync,
} from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import process from 'node:process';
import { diskSpace } from '#core/storage/fs/disk-space.ts';
import { formatSize } from '../../host/parsing/sizes.ts';
import { describe, readDevice, refusal } from './device.ts';

export interface Target {
  /** Identifies the target in messages. */
  readonly label: string;
  readonly writer: FileHandle;
  /** Throws unless the target can take an image of this size. */
  checkCapacity(imageBytes: number): void;
  /** For a device, the handle bypasses the page cache and needs page-aligned buffers. */
  openReader(): Promise<FileHandle>;
  /** Removes an incomplete image file. Leaves a device as it is. */
  discard(): void;
}

const USE_IMAGER = 'write the SD card with Raspberry Pi Imager, then use --boot-partition';

/** Device names and drive letters, which the user did not mean as the name of a new file. */
const DEVICE_NAME = /^([shv]d[a-zX]\d*|(mmcblk|nvme|loop|r?disk)\d[\dnps]*|[A-Za-z]:\\?)$/;

/** Writes nothing. `confirmed`: the user passed --yes. */
export async function openTarget(path: string, confirmed: boolean): Promise<Target> {
  const folder = existsSync(dirname(path)) ? realpathSync(dirname(path)) : dirname(path);
  const isInDev = /^\/dev\/(?!shm\/)/.test(join(folder, basename(path)));
  if (process.platform === 'win32' || (process.platform !== 'linux' && isInDev)) {
    throw new Error(`--device needs Linux: ${USE_IMAGER}`);
  }
  const status = statSync(path, { throwIfNoEntry: false });
  if (status?.isBlockDevice()) return openDevice(path, confirmed);
  if (status?.isDirectory())
    throw new Error(`${path} is a folder: for a mounted SD card, use --boot-partition`);
  if (status?.isFile() && !isInDev) {
    if (await isBlank(path)) return createImageFile(path, 'w');
    throw new Error(`${path} already exists: delete it first, or name a new image file`);
  }
  if (status !== undefined) {
    const remedy = status.isFile() ? 'delete this regular file and insert the SD card again' : 'see lsblk';
    throw new Error(`${path} is not a block device: ${remedy}`);
  }
  const isDanglingLink = lstatSync(path, { throwIfNoEntry: false }) !== undefined;
  if (isInDev || isDanglingLink || DEVICE_NAME.test(basename(path))) {
    throw new Error(`there is no device ${path}: insert the SD card, and find its path with lsblk`);
  }
  if (!existsSync(folder)) throw new Error(`there is no folder ${folder}`);
  return createImageFile(path, 'wx');
}

async function isBlank(path: string): Promise<boolean> {
  const zeros = Buffer.alloc(1 << 20);
  for await (const chunk of createReadStream(path, { highWaterMark: zeros.length })) {
    if (!zeros.subarray(0, chunk.length).equals(chunk)) return false;
  }
  return true;
}

async function openDevice(path: string, confirmed: boolean): Promise<Target> {
  const device = readDevice(path);
  const check = (imageBytes: number): void => {
    const current = readDevice(device.path);
    const problem = refusal(current, imageBytes, confirmed);
    if (problem !== null) throw new Error(problem);
    if (current.size !== device.size) throw new Error(`the medium in ${path} has changed`);
  };
  check(0);
  // O_EXCL fails if the kernel uses the device, and keeps a desktop from mounting it until it is closed.
  const writer = await open(device.path, constants.O_RDWR | constants.O_EXCL).catch((error: unknown) => {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'EBUSY')
      throw new Error(`${path} is in use: unmount it, or stop the program that has it open`);
    throw code === 'EACCES' ? new Error(`writing to ${path} needs root: run the command with sudo`) : error;
  });
  return {
    label: describe(device),
    writer,
    checkCapacity: check,
    openReader: () => open(device.path, constants.O_RDONLY | constants.O_DIRECT),
    discard: () => {},
  };
}

async function createImageFile(path: string, flags: 'w' | 'wx'): Promise<Target> {
  return {
    label: `the image file ${path}`,
    writer: await open(path, flags),
    checkCapacity: (imageBytes) => {
      const { freeBytes } = diskSpace(statfsSync(path));
      if (freeBytes >= imageBytes) return;
      throw new Error(
        `${dirname(path)} has ${formatSize(freeBytes)} free, but the image needs ${formatSize(imageBytes)}`,
      );
    },
    openReader: () => open(path, 'r'),
    discard: () => rmSync(path, { force: true }),
  };
}
