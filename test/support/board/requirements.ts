// Checks that this machine can run the first-boot test.

import { spawnSync } from 'node:child_process';
import process from 'node:process';

/** Maps each required program to its Debian package. */
const PROGRAMS = {
  cpio: 'cpio',
  ip: 'iproute2',
  mcopy: 'mtools',
  mke2fs: 'e2fsprogs',
  'mkfs.vfat': 'dosfstools',
  mmdebstrap: 'mmdebstrap',
  'qemu-aarch64-static': 'qemu-user-static',
  'qemu-system-aarch64': 'qemu-system-arm',
  sfdisk: 'fdisk',
  ssh: 'openssh-client',
  'systemd-nspawn': 'systemd-container',
  xzcat: 'xz-utils',
} as const;

/** Describes what is missing, with its remedy, or returns null. */
export function missingRequirement(): string | null {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return 'it needs root on Debian';
  const packages = Object.entries(PROGRAMS)
    .filter(([program]) => spawnSync('sh', ['-c', `command -v ${program}`]).status !== 0)
    .map(([, name]) => name);
  return packages.length === 0
    ? null
    : `first run apt-get install --no-install-recommends ${packages.join(' ')}`;
}
