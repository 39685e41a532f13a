/**
 * Tells which process a server is, and whether it is started again if it ends. An agent beside the server has to know
 * both before it stops or kills the server. A process id alone is not enough: in another container the same number
 * belongs to another program, and later the system gives it to another process.
 */

import { readFileSync, readlinkSync } from 'node:fs';
import process from 'node:process';
import { PARENT_PIPE_VARIABLE } from './parent-pipe.ts';

/**
 * Returns when a process was started, in clock ticks since the machine's start (proc_pid_stat(5), field 22). Null if
 * there is no such process, or if the system does not tell.
 */
export function startOfProcess(pid: number | 'self'): number | null {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1');
    // The program's name is in brackets, and may itself have blanks and brackets.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return Number(fields[19]);
  } catch {
    return null;
  }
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
 * Whether systemd started this very process as a service (systemd.exec(5)). INVOCATION_ID alone does not say so, since
 * every process that the service starts inherits it, even a shell. SYSTEMD_EXEC_PID names the service's own process.
 * systemd sets it from version 248 on; before that, the parent has to be process 1.
 */
export function isService(environment: NodeJS.ProcessEnv, pid: number, parent: number): boolean {
  const { SYSTEMD_EXEC_PID: service, INVOCATION_ID: invocation } = environment;
  return service === undefined ? invocation !== undefined && parent === 1 : Number(service) === pid;
}

/**
 * True if this process is started again when it ends: by systemd, or by a parent that holds a pipe to it, as the lab
 * does. It is read here because watchParentPipe() removes the variable later.
 */
const SUPERVISED =
  process.env[PARENT_PIPE_VARIABLE] === '1' || isService(process.env, process.pid, process.ppid);

export function ownProcessNumbers(): readonly (readonly [string, number])[] {
  const optional = (name: string, value: number | null) => (value === null ? [] : [[name, value] as const]);
  return [
    ['pid', process.pid],
    ...optional('process_start_ticks', startOfProcess('self')),
    ...optional('pid_namespace', ownPidNamespace()),
    ['supervised', SUPERVISED ? 1 : 0],
  ];
}
