/** Identifies this installation of the operating system, which a new SD card does not share. */

import { createHmac } from 'node:crypto';
import { readFileSync } from 'node:fs';

/** Undefined if the machine has no id. machine-id(5) asks programs to publish only a keyed hash of it. */
export function readMachineId(): string | undefined {
  try {
    const id = readFileSync('/etc/machine-id', 'utf8').trim();
    return id === '' ? undefined : createHmac('sha256', id).update('bramble').digest('hex').slice(0, 16);
  } catch {
    return undefined;
  }
}
