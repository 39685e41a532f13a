// Decides from the output of `lsblk` whether a block device may be overwritten.

import { spawnSync } from 'node:child_process';
import { realpathSync } from 'node:fs';
import { formatSize } from '../../host/parsing/sizes.ts';

/**
 * A larger device needs --yes. The limit is above the usual SD card or small SSD of a Pi, and below most desktop disks.
 */
const SIZE_BYTES_MAX = 300e9;

/** The fields are named after lsblk's columns. */
export interface BlockDevice {
  readonly path: string;
  readonly type: string;
  readonly size: number;
  readonly model: string | null;
  readonly mountpoints: readonly (string | null)[];
  /** Read-only. */
  readonly ro?: boolean;
  /** Removable medium. */
  readonly rm?: boolean;
  /** The file system or other signature, such as ext4 or crypto_LUKS. */
  readonly fstype?: string | null;
  readonly label?: string | null;
  readonly children?: readonly BlockDevice[];
}

/** `path` is a block device or a link to one. */
export function readDevice(path: string): BlockDevice {
  const columns = 'PATH,TYPE,SIZE,MODEL,MOUNTPOINTS,RO,RM,FSTYPE,LABEL';
  // Without --tree or the column NAME, lsblk lists partitions next to their disk instead of as its children.
  const args = ['--json', '--tree', '--bytes', '--output', columns, realpathSync(path)];
  const { error, status, stdout, stderr } = spawnSync('lsblk', args, { encoding: 'utf8' });
  if (status !== 0) throw new Error(`lsblk cannot inspect ${path}: ${error?.message ?? stderr.trim()}`);
  const [device] = (JSON.parse(stdout) as { blockdevices: BlockDevice[] }).blockdevices;
  if (device === undefined) throw new Error(`${path} is empty: insert the SD card`);
  return device;
}

/**
 * Returns why the device must not be overwritten, with the remedy, or null if it may be. `confirmed`: the user passed
 * --yes.
 */
export function refusal(device: BlockDevice, imageBytes: number, confirmed: boolean): string | null {
  const { path, size } = device;
  if (device.type !== 'disk' && device.type !== 'loop') {
    return `${path} is a ${device.type}; name the whole device`;
  }
  const tree = flatten(device);
  const mounts = tree.flatMap(({ mountpoints }) => mountpoints).filter((mount) => mount !== null);
  if (mounts.some((mount) => mount === '/' || mount === '[SWAP]' || mount.startsWith('/boot'))) {
    return `${path} is this machine's own disk (${mounts.join(', ')})`;
  }
  if (mounts.length > 0) return `${path} is in use: unmount ${mounts.join(', ')} first`;
  const holder = tree.slice(1).find(({ type }) => type !== 'part');
  if (holder !== undefined) return `${path} is in use by ${holder.path} (${holder.type})`;
  if (size === 0) return `${path} is empty: insert the SD card`;
  if (device.ro === true) return `${path} is read-only: check the SD card's lock switch`;
  if (size < imageBytes)
    return `${path} has ${formatSize(size)}, but the image needs ${formatSize(imageBytes)}`;
  if (confirmed) return null;
  const remedy = 'if it is the right device, pass --yes';
  if (size > SIZE_BYTES_MAX)
    return `${describe(device)} has ${formatSize(size)}, more than a card: ${remedy}`;
  if (isFixedDisk(device) && holdsOtherData(device))
    return `${describe(device)} is a disk with data, not an SD card: ${remedy}`;
  return null;
}

/** False for a blank disk, and for one that has only the partitions of Raspberry Pi OS. */
function holdsOtherData({ fstype, children = [] }: BlockDevice): boolean {
  return Boolean(fstype) || !['', 'bootfs,rootfs'].includes(children.map(({ label }) => label || '?').join());
}

/**
 * Whether the device is an internal or a USB disk. A built-in SD card reader (mmcblk) is not, although it often reports
 * a fixed medium.
 */
function isFixedDisk({ path, type, rm }: BlockDevice): boolean {
  return type === 'disk' && rm === false && !path.includes('mmcblk');
}

function flatten(device: BlockDevice): BlockDevice[] {
  return [device, ...(device.children ?? []).flatMap(flatten)];
}

export function describe({ path, model }: BlockDevice): string {
  return model ? `${path} (${model.trim()})` : path;
}
