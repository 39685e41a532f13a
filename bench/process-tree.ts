// The CPU time of whole process trees, from /proc: of a daemon with its helpers, and of everything beside the benchmark.

import { readdirSync } from 'node:fs';
import { readProcessStat } from '../host/linux/process-stat.ts';

/** The parent of all kernel threads. They do the benchmark's own disk and network work. */
const KERNEL_PID = 2;

export interface ProcessTime {
  readonly pid: number;
  readonly parent: number;
  readonly cpuSeconds: number;
  /** The CPU time of its children that have ended. */
  readonly childrenCpuSeconds: number;
}

export function readProcesses(): ProcessTime[] {
  return readdirSync('/proc').flatMap((name) => {
    const stat = /^\d+$/.test(name) ? readProcessStat(name) : null;
    return stat === null ? [] : { ...stat, pid: Number(name) };
  });
}

/** A process and its descendants. */
export function treeOf(pid: number | undefined, processes: readonly ProcessTime[]): ProcessTime[] {
  const children = processes.filter(({ parent }) => parent === pid);
  return [
    ...processes.filter((each) => each.pid === pid),
    ...children.flatMap((child) => treeOf(child.pid, processes)),
  ];
}

export function totalCpuSeconds(processes: readonly ProcessTime[]): number {
  return processes.reduce((sum, each) => sum + each.cpuSeconds + each.childrenCpuSeconds, 0);
}

/** The CPU time so far of all processes that are not part of the benchmark. */
export function otherCpuSeconds(): number {
  const processes = readProcesses();
  const own = [...treeOf(process.pid, processes), ...treeOf(KERNEL_PID, processes)];
  return totalCpuSeconds(processes) - totalCpuSeconds(own);
}
