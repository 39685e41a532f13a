/**
 * Puts a job into a control group of its own (cgroups(7), version 2). The group holds every process that the job
 * starts, even one that becomes another user, and can end all of them at once. This works only if this process may make
 * groups below its own: as root, in a service with `Delegate=yes`, or in a terminal of a desktop. Otherwise the job's
 * processes are found by parent and mark alone.
 *
 * From any login, the user's service manager could make a scope for the job. But a scope ends with the user's last
 * session, and would then end processes that should go on (nohup). So bramble does not ask for one.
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

const PREFIX = 'bramble-';

export interface JobGroup {
  readonly directory: string;
  /** Moves this process out of the group. What it starts from then on is outside as well. */
  leave(): void;
}

/** Moves this process, and what it starts from now on, into a new group. Null if no group can be made. */
export function enterJobGroup(mark: string): JobGroup | null {
  try {
    const outside = ownGroup();
    if (outside === null) return null;
    accessSync(join(outside, 'cgroup.procs'), constants.W_OK);
    const directory = join(outside, PREFIX + mark);
    mkdirSync(directory);
    try {
      move(process.pid, directory);
    } catch {
      rmdirSync(directory);
      return null;
    }
    const leave = (): void => {
      try {
        move(process.pid, outside);
      } catch {
        // This process stays in the group. processesOf() leaves it out by its process id.
      }
    };
    return { directory, leave };
  } catch {
    return null;
  }
}

/** Removes the group. A process that should stay (a daemon) moves back to the group around it. */
export function removeJobGroup(directory: string): void {
  try {
    // Groups of locks that were taken inside this job. Their watchers have ended as well.
    const within = readdirSync(directory).filter((name) => name.startsWith(PREFIX));
    for (const name of within) removeJobGroup(join(directory, name));
    const pids = readFileSync(join(directory, 'cgroup.procs'), 'utf8').trim().split('\n');
    for (const pid of pids.map(Number)) if (pid > 0) move(pid, join(directory, '..'));
    rmdirSync(directory);
  } catch {
    // The group stays if the job has made groups in it. It costs nothing, and goes with the group around it.
  }
}

function move(pid: number, directory: string): void {
  writeFileSync(join(directory, 'cgroup.procs'), String(pid));
}

/** Returns this process's directory below the mount of version 2. There may be mounts of version 1 beside it. */
function ownGroup(): string | null {
  const path = /^0::(\/.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1];
  const mount = /^(?:\S+ ){3}(\S+) (\S+) .* - cgroup2 /m.exec(readFileSync('/proc/self/mountinfo', 'utf8'));
  if (path === undefined || mount === null || path.startsWith('/..')) return null;
  const [, root = '/', point = ''] = mount;
  if (root !== '/' && !path.startsWith(root)) return null;
  return join(point, root === '/' ? path : path.slice(root.length));
}
