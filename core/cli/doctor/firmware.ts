/** Reads what the firmware of a Raspberry Pi says about power and temperature. */

import { execFile } from 'node:child_process';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';

/**
 * The firmware's file is below this folder: in `soc` up to the Pi 4, and in `soc@107c000000` on later ones. Kernels
 * since March 2025 do not have the file.
 */
const PLATFORM = 'sys/devices/platform';

/**
 * Returns the bits of `vcgencmd get_throttled`. Bits 0 to 3 say what is so now, bits 16 to 19 what was so at any time
 * since the start. Null if this is no Raspberry Pi, or if the firmware does not answer.
 *
 * `vcgencmd` comes first. The file is only read if that fails, since with some kernels it forgets what was so earlier.
 *
 * @param root - the folder that holds the machine's /sys; if it is not /, only the file is read
 */
export async function readThrottled(root = '/'): Promise<number | null> {
  const said = (root === '/' ? await askFirmware() : null) ?? (await readFirmwareFile(root));
  const bits = Number.parseInt(said?.trim().replace(/^throttled=/, '') ?? '', 16);
  return Number.isNaN(bits) ? null : bits;
}

function askFirmware(): Promise<string | null> {
  return new Promise((resolve) => {
    execFile('vcgencmd', ['get_throttled'], { timeout: 5_000 }, (error, stdout) =>
      resolve(error === null && stdout.startsWith('throttled=') ? stdout : null),
    );
  });
}

async function readFirmwareFile(root: string): Promise<string | null> {
  const devices = await readdir(join(root, PLATFORM)).catch(() => []);
  const soc = devices.find((name) => /^soc(@|$)/.test(name));
  if (soc === undefined) return null;
  return readFile(join(root, PLATFORM, soc, `${soc}:firmware`, 'get_throttled'), 'utf8').catch(() => null);
}
