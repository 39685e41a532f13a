// The files below /sys and /proc in which a Raspberry Pi reports its state.

import { cpSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { type Teardown, temporaryFolder } from './processes.ts';

const RECORDED = join(import.meta.dirname, '..', 'fixtures', 'raspberry-pi');
const SOC = 'sys/devices/platform/soc';

/**
 * Makes a copy of the tree. One name in it has a colon, which the repository cannot hold because Windows forbids it.
 */
export function raspberryPi(t: Teardown): string {
  const folder = temporaryFolder(t);
  cpSync(RECORDED, folder, { recursive: true, verbatimSymlinks: true });
  renameSync(join(folder, SOC, 'firmware'), join(folder, SOC, 'soc:firmware'));
  return folder;
}
