/**
 * Identifies a server's process, and reports whether a supervisor restarts it. The node's agent needs both before it
 * stops or kills the server. A pid alone is not enough: pids are reused, and differ between containers.
 */

import { readlinkSync } from 'node:fs';
import process from 'node:process';
import { readProcessStat } from '../linux/process-stat.ts';
import { PARENT_PIPE_VARIABLE } from './parent-pipe.ts';

/**
 * Returns a process's start time in clock ticks since boot (proc_pid_stat(5), field 22). Null if the process does not
 * exist or the system does not report it.
 */
export function startOfProcess(pid: number | 'self'): number | null {
  return readProcessStat(pid)?.startedAtTicks ?? null;
}

/** Returns the namespace to which this process's id belongs (pid_namespaces(7)); null if the system has none. */
export function ownPidNamespace(): number | null {
  try {
    return Number(/\d+/.exec(readlinkSync('/proc/self/ns/pid'))?.[0] ?? Number.NaN);
  } catch {
    return null;
  }
}

/**
 * Whether this process is the main process of a systemd service (systemd.exec(5)). INVOCATION_ID is not enough, since
 * all descendants inherit it. SYSTEMD_EXEC_PID identifies the main process from systemd 248 on; with older versions,
 * the parent must be pid 1.
 */
export function isService(environment: NodeJS.ProcessEnv, pid: number, parent: number): boolean {
  const { SYSTEMD_EXEC_PID: servicePid, INVOCATION_ID: invocationId } = environment;
  return servicePid === undefined ? invocationId !== undefined && parent === 1 : Number(servicePid) === pid;
}

/**
 * True if this process is restarted when it exits: by systemd, or by a parent that holds a pipe to it, as the lab does.
 * Computed at load time, because watchParentPipe() later removes the variable.
 */
const SUPERVISED =
  process.env[PARENT_PIPE_VARIABLE] === '1' || isService(process.env, process.pid, process.ppid);

export function processMetrics(): readonly (readonly [string, number])[] {
  const optional = (name: string, value: number | null) => (value === null ? [] : [[name, value] as const]);
  return [
    ['pid', process.pid],
    ...optional('process_start_ticks', startOfProcess('self')),
    ...optional('pid_namespace', ownPidNamespace()),
    ['supervised', SUPERVISED ? 1 : 0],
  ];
}
