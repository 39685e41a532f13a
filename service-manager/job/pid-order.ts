/**
 * Finds out whether process ids still show which processes are younger than CMD. Linux assigns them in ascending order
 * until they wrap around. Reading the files of every process in /proc takes longer than a quick job itself.
 */

import { readFileSync } from 'node:fs';

/** Far too few to pass through all ids, of which there are 32,768 or more by default. */
const FORKS_MAX = 1_000;

/** A counter is NaN if the system does not report it. */
export interface PidCounters {
  /** How many processes and threads the machine has created. */
  readonly forks: number;
  readonly lastPid: number;
}

export const readPidCounters = (): PidCounters => ({
  lastPid: readNumber('/proc/sys/kernel/ns_last_pid', /^(\d+)/),
  forks: readNumber('/proc/stat', /^processes (\d+)/m),
});

/** Whether every process that started after `pid` has a higher id. `before` must be older than that process. */
export function arePidsAscending(pid: number, before: PidCounters, after: PidCounters): boolean {
  const forks = after.forks - before.forks;
  return forks > 0 && forks <= FORKS_MAX && before.lastPid < pid && pid <= after.lastPid;
}

function readNumber(path: string, pattern: RegExp): number {
  try {
    return Number(pattern.exec(readFileSync(path, 'latin1'))?.[1]);
  } catch {
    return Number.NaN;
  }
}
