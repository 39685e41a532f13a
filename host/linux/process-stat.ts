/** Reads a process's state from proc_pid_stat(5). */

import { readFileSync } from 'node:fs';

export interface ProcessStat {
  /** One letter, such as `T` for a stopped process. */
  readonly state: string;
  readonly name: string;
  readonly parent: number;
  readonly group: number;
  readonly session: number;
  /** In hundredths of a second since the boot. */
  readonly startedAtTicks: number;
  readonly cpuSeconds: number;
  /** The CPU time of its children that have ended. */
  readonly childrenCpuSeconds: number;
}

const TICKS_PER_SECOND = 100;

/** `pid` may also be `self`, or `PID/task/THREAD`. Null if there is no such process, or the system has no /proc. */
export function readProcessStat(pid: number | string): ProcessStat | null {
  let text: string;
  try {
    text = readFileSync(`/proc/${pid}/stat`, 'latin1');
  } catch {
    return null;
  }
  // The name is in parentheses, and may itself contain spaces and parentheses.
  const nameEnd = text.lastIndexOf(')');
  const fields = text.slice(nameEnd + 2).split(' ');
  const [state = 'X', parent, group, session] = fields;
  const seconds = (at: number): number => (Number(fields[at]) + Number(fields[at + 1])) / TICKS_PER_SECOND;
  return {
    state,
    name: text.slice(text.indexOf('(') + 1, nameEnd),
    parent: Number(parent),
    group: Number(group),
    session: Number(session),
    startedAtTicks: Number(fields[19]),
    cpuSeconds: seconds(11),
    childrenCpuSeconds: seconds(13),
  };
}
