/** Reads the power and temperature flags from a Raspberry Pi's firmware. */

import { execFile } from 'node:child_process';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { findProgram } from '../../core/node/programs.ts';

/**
 * The firmware's file is below this folder: in `soc` up to the Pi 4, and in `soc@107c000000` on later ones. Kernels
 * since March 2025 do not have the file.
 */
const PLATFORM_DEVICES_PATH = 'sys/devices/platform';

/**
 * Returns the bits of `vcgencmd get_throttled`. Bits 0 to 3 are the current state; bits 16 to 19 record what has
 * occurred since boot. Null if this is not a Raspberry Pi or the firmware does not respond.
 *
 * The sysfs file is only a fallback for `vcgencmd`, because on some kernels it loses the since-boot bits.
 *
 * @param root - the folder that contains the machine's /sys; if it is not /, only the file is read
 */
export async function readThrottled(root = '/'): Promise<number | null> {
  const output = (root === '/' ? await runVcgencmd() : null) ?? (await readFirmwareFile(root));
  const bits = Number.parseInt(output?.trim().replace(/^throttled=/, '') ?? '', 16);
  return Number.isNaN(bits) ? null : bits;
}

function runVcgencmd(): Promise<string | null> {
  return new Promise((resolve) => {
    const program = findProgram('vcgencmd');
    // Node would fork before it noticed that the program is missing.
    if (program === null) return resolve(null);
    execFile(program, ['get_throttled'], { timeout: 5_000 }, (error, stdout) =>
      resolve(error === null && stdout.startsWith('throttled=') ? stdout : null),
    );
  });
}

async function readFirmwareFile(root: string): Promise<string | null> {
  const devices = await readdir(join(root, PLATFORM_DEVICES_PATH)).catch(() => []);
  const soc = devices.find((name) => /^soc(@|$)/.test(name));
  if (soc === undefined) return null;
  return readFile(join(root, PLATFORM_DEVICES_PATH, soc, `${soc}:firmware`, 'get_throttled'), 'utf8').catch(
    () => null,
  );
}
