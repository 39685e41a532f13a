// Checks that a boot partition belongs to a usable Raspberry Pi OS, writes a node's first-boot files to it, and reads
// them back.

import type { BootPartition } from './boot-partition.ts';
import type { NodeSettings } from './inventory.ts';
import { cloudInitFiles, firstRunFiles } from './seed.ts';
import type { Warn } from './variables.ts';

/** Only the 32-bit images have these kernels. */
const KERNELS_32_BIT = ['kernel7.img', 'kernel7l.img'];

/** Other files from which Raspberry Pi OS takes a user or a network at its first boot. */
const COMPETING_FILES = ['userconf', 'userconf.txt', 'custom.toml', 'wpa_supplicant.conf'];

/** Returns the names of the files that it wrote. */
export function customize(boot: BootPartition, node: NodeSettings, warn: Warn): string[] {
  const present = boot.list();
  if (!present.includes('cmdline.txt')) {
    throw new Error(`${boot.label} has no cmdline.txt, so it is not the boot partition of Raspberry Pi OS`);
  }
  if (KERNELS_32_BIT.some((name) => present.includes(name))) {
    throw new Error(`${boot.label} holds a 32-bit system; bramble needs Raspberry Pi OS (64-bit)`);
  }
  for (const name of COMPETING_FILES.filter((name) => present.includes(name))) {
    warn(
      `${boot.label} has ${name}, which may override the inventory's settings; delete it unless you need it`,
    );
  }
  const cmdline = boot.read('cmdline.txt');
  const files = present.includes('user-data') ? cloudInitFiles(node, cmdline) : firstRunFiles(node, cmdline);
  boot.write(files);
  for (const [name, content] of Object.entries(files)) {
    if (boot.read(name) !== content)
      throw new Error(`${name} in ${boot.label} differs from what was written`);
  }
  return Object.keys(files);
}
