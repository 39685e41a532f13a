/** Identifies the current boot, on Linux and macOS. */

import { readFile } from 'node:fs/promises';
import process from 'node:process';
import { runTool } from './system-tool.ts';

export async function bootId(): Promise<string> {
  const id =
    process.platform === 'linux'
      ? readFile('/proc/sys/kernel/random/boot_id', 'utf8')
      : runTool('sysctl', '-n', 'kern.bootsessionuuid');
  return (await id.catch(() => 'unknown')).trim();
}
