/**
 * Restores the open-file limit for child processes. Node raises its own limit to the maximum at startup, and children
 * inherit that. Programs that close every possible descriptor at startup would then take seconds.
 */

import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import process from 'node:process';

/**
 * Sets this process's limit, and so that of future children, to its parent's. Best effort: it works only on Linux, and
 * never rejects.
 */
export function restoreOpenFileLimit(): Promise<void> {
  const ownLimit = softLimit('self');
  const parentLimit = softLimit(process.ppid);
  if (parentLimit === undefined || parentLimit === ownLimit) return Promise.resolve();
  return new Promise((resolve) => {
    const args = ['--pid', String(process.pid), `--nofile=${parentLimit}:`];
    spawn('prlimit', args, { stdio: 'ignore' })
      .on('error', () => resolve())
      .on('exit', () => resolve());
  });
}

function softLimit(pid: number | 'self'): string | undefined {
  try {
    return /^Max open files +(\d+)/m.exec(readFileSync(`/proc/${pid}/limits`, 'utf8'))?.[1];
  } catch {
    return undefined;
  }
}
