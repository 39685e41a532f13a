// Checks that the programs for the first-boot test are installed.

import { accessSync, constants } from 'node:fs';
import { delimiter, join } from 'node:path';
import process from 'node:process';

/** Maps each required program to its Debian package. */
const PROGRAMS = {
  ansible: 'ansible-core',
  fdtput: 'device-tree-compiler',
  mcopy: 'mtools',
  'qemu-system-aarch64': 'qemu-system-arm',
  ssh: 'openssh-client',
} as const;

/** Describes each missing requirement with its remedy. */
export function missingRequirements(): string[] {
  const missing = Object.entries(PROGRAMS).filter(([program]) => !isInstalled(program));
  if (missing.length === 0) return [];
  const programs = missing.map(([program]) => program).join(', ');
  const packages = missing.map(([, name]) => name).join(' ');
  return [`It needs ${programs}: apt-get install ${packages}`];
}

function isInstalled(program: string): boolean {
  return (process.env.PATH ?? '').split(delimiter).some((folder) => {
    try {
      accessSync(join(folder, program), constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
}
