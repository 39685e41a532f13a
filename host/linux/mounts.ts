/** Reads the mounts that this process sees, from proc_pid_mountinfo(5). */

import { readFileSync } from 'node:fs';

export interface Mount {
  /** The device's numbers, such as `179:2`. */
  readonly device: string;
  /** The folder of the file system that is mounted. It differs from `/` for a bind mount. */
  readonly root: string;
  readonly mountPoint: string;
  readonly type: string;
  /** What is mounted, such as `/dev/mmcblk0p2` or `nas:/export`. */
  readonly source: string;
  /** The file system's own options. Those of the mount do not count, because a unit's sandbox changes them. */
  readonly options: readonly string[];
}

/** The kernel writes a space, a tab, a newline and a backslash in octal. */
const unescaped = (field: string): string =>
  field.replace(/\\([0-7]{3})/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 8)));

export function parseMounts(text: string): Mount[] {
  return text.split('\n').flatMap((line) => {
    const fields = line.split(' ');
    const [, , device = '', root = '', mountPoint] = fields.map(unescaped);
    if (mountPoint === undefined) return [];
    const [type = '', source = ''] = fields.slice(fields.indexOf('-') + 1).map(unescaped);
    const options = (fields.at(-1) ?? '').split(',').map(unescaped);
    return { device, root, mountPoint, type, source, options };
  });
}

/** The mount with the longest mount point above `path`. Of two that share one, the later covers the earlier. */
export function findMountOf(path: string, mounts: readonly Mount[]): Mount | undefined {
  return mounts
    .filter(({ mountPoint }) => mountPoint === '/' || `${path}/`.startsWith(`${mountPoint}/`))
    .sort((left, right) => left.mountPoint.length - right.mountPoint.length)
    .at(-1);
}

/** Empty on a system without /proc. */
export function readMounts(): Mount[] {
  try {
    return parseMounts(readFileSync('/proc/self/mountinfo', 'utf8'));
  } catch {
    return [];
  }
}

/** Spells the `dev` of stat(2), which is encoded as by makedev(3), as `Mount.device` and /sys/dev/block do. */
export function deviceNumbers(dev: bigint | number): string {
  const bits = BigInt(dev);
  return `${(bits >> 8n) & 0xfffn}:${(bits & 0xffn) | ((bits >> 12n) & 0xfff00n)}`;
}
