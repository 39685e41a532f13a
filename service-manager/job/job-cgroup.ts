/**
 * Puts a job in its own cgroup (cgroups(7), version 2). The cgroup contains every process that the job starts, even one
 * that changes user, and can kill them all at once. This requires permission to create child cgroups: root, a service
 * with `Delegate=yes`, or a desktop terminal. Otherwise the job's processes are found only by ancestry and job id.
 *
 * bramble does not request a systemd user scope, although any login could. A scope ends with the user's last session,
 * and would kill processes that should survive it (nohup).
 */

import {
  accessSync,
  constants,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { readMounts } from '../../host/linux/mounts.ts';

const CGROUP_NAME_PREFIX = 'bramble-';

export interface JobCgroup {
  readonly directory: string;
  /** Moves this process, and therefore its future children, out of the cgroup. */
  leave(): void;
  /** Moves this process back in, if it has left. */
  enter(): void;
}

/** Moves this process, and therefore its future children, into a new cgroup. Null if none can be created. */
export function enterJobCgroup(jobId: string): JobCgroup | null {
  try {
    const parentCgroup = ownCgroup();
    if (parentCgroup === null) return null;
    accessSync(join(parentCgroup, 'cgroup.procs'), constants.W_OK);
    const directory = join(parentCgroup, CGROUP_NAME_PREFIX + jobId);
    mkdirSync(directory);
    try {
      moveProcess(process.pid, directory);
    } catch {
      rmdirSync(directory);
      return null;
    }
    let current = directory;
    const moveTo = (target: string): void => {
      try {
        if (target !== current) moveProcess(process.pid, target);
        current = target;
      } catch {
        // A failed move is harmless. If this process stays in the cgroup, listJobProcesses() excludes it by pid. If it
        // stays outside, that function finds CMD by the job id in its environment.
      }
    };
    return { directory, leave: () => moveTo(parentCgroup), enter: () => moveTo(directory) };
  } catch {
    return null;
  }
}

/** Removes the cgroup, after moving surviving processes (daemons) to its parent. */
export function removeJobCgroup(directory: string): void {
  try {
    // First remove the cgroups of any nested `bramble lock` commands, which have also exited.
    const nested = readdirSync(directory).filter((name) => name.startsWith(CGROUP_NAME_PREFIX));
    for (const name of nested) removeJobCgroup(join(directory, name));
    const pids = readFileSync(join(directory, 'cgroup.procs'), 'utf8').trim().split('\n');
    for (const pid of pids.map(Number)) if (pid > 0) moveProcess(pid, join(directory, '..'));
    rmdirSync(directory);
  } catch {
    // Removal fails if the job created its own cgroups. The leftover is harmless, and is removed with its parent.
  }
}

function moveProcess(pid: number, directory: string): void {
  writeFileSync(join(directory, 'cgroup.procs'), String(pid));
}

/** Returns this process's directory in the cgroup v2 hierarchy, which may be mounted alongside v1. */
function ownCgroup(): string | null {
  const path = /^0::(\/.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1];
  const mount = readMounts().find(({ type }) => type === 'cgroup2');
  if (path === undefined || mount === undefined || path.startsWith('/..')) return null;
  const { root, mountPoint } = mount;
  if (root !== '/' && !path.startsWith(root)) return null;
  return join(mountPoint, root === '/' ? path : path.slice(root.length));
}
