/**
 * Sets the limit of open files back for the programs that this process starts. When Node starts, it raises its own
 * limit to the highest that is allowed, and its children inherit that. Some programs close every possible descriptor
 * when they start, and would then take seconds.
 */

import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import process from 'node:process';

/**
 * Gives this process the same limit as its parent, for everything that it starts from then on. Resolves when that is
 * done. Also resolves if it cannot be done: only Linux has the means.
 */
export function takeParentsFileLimit(): Promise<void> {
  const own = softLimit('self');
  const parents = softLimit(process.ppid);
  if (parents === undefined || parents === own) return Promise.resolve();
  return new Promise((resolve) => {
    const args = ['--pid', String(process.pid), `--nofile=${parents}:`];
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
