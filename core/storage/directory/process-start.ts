/**
 * Reads a process's start time, in order to detect pid reuse. Linux has it in /proc. On other systems `ps` reports the
 * wall-clock time at which the process started.
 */

import { execFile } from 'node:child_process';
import fs from 'node:fs';
import { errorCode, START_HIDDEN, START_UNKNOWN } from '../fs/file-system.ts';

/** Returns the process's start time, or null if no such process is running. */
export function processStart(processId: number): Promise<string | null> {
  return process.platform === 'linux' ? startOnLinux(processId) : startByPs(processId);
}

/**
 * Returns field 22 of /proc/PID/stat (proc_pid_stat(5)) and the boot id. Fields are counted from the end of the process
 * name, which may contain spaces and parentheses.
 */
async function startOnLinux(processId: number): Promise<string | null> {
  const text = await fs.promises.readFile('/proc/sys/kernel/random/boot_id', 'latin1').catch(() => '');
  const boot = text.trim().replaceAll('-', '');
  let stat: string;
  try {
    stat = await fs.promises.readFile(`/proc/${processId}/stat`, 'latin1');
  } catch {
    // /proc may hide running processes of other users (ProtectProc=, hidepid=).
    return boot !== '' && isAlive(processId) ? `${START_HIDDEN}@${boot}` : null;
  }
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  // A zombie has closed its files.
  if (fields[0] === 'Z' || fields[0] === 'X') return null;
  return `${fields[19] ?? ''}@${boot}`;
}

/** Fixes the locale and time zone, because `ps` would format the time in the user's. */
function startByPs(processId: number): Promise<string | null> {
  if (!isAlive(processId)) return Promise.resolve(null);
  const env = { ...process.env, LC_ALL: 'C', TZ: 'UTC' };
  return new Promise((resolve) => {
    execFile('ps', ['-o', 'lstart=', '-p', String(processId)], { env }, (error, output) => {
      const start = output.trim().replace(/ +/g, ' ');
      if (start !== '') resolve(`${START_UNKNOWN} ${start}`);
      else if (error !== null && error.code === 1) resolve(null);
      else resolve(START_UNKNOWN);
    });
  });
}

function isAlive(processId: number): boolean {
  try {
    process.kill(processId, 0);
    return true;
  } catch (error) {
    return errorCode(error) === 'EPERM';
  }
}
