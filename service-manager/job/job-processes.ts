/**
 * Finds the processes of the job in `lock NAME -- CMD`: CMD, every process marked with the job id, and their
 * descendants. The job id is a random string in the environment and in the cgroup's name, and identifies orphaned
 * processes. A process's environment is readable only by its user, but its cgroup is readable by all.
 *
 * Linux provides all this in /proc. Other systems use `ps`, which has no cgroups and, on macOS, hides the environment
 * of system programs.
 */

import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import process from 'node:process';
import { type ProcessStat, readProcessStat } from '../../host/linux/process-stat.ts';

export interface ListedProcess {
  readonly pid: number;
  readonly parent: number;
  readonly name: string;
}

export interface JobProcess extends ListedProcess {
  /**
   * `group`: in the wrapper's process group, where CMD starts. `session`: in another group of the same session
   * (`timeout`, a shell with `set -m`). `detached`: in another session (`setsid`, a daemon). Only Linux distinguishes
   * the last two; elsewhere both are `detached`.
   */
  readonly scope: 'group' | 'session' | 'detached';
}

interface ProcessInfo extends JobProcess {
  readonly hasJobId: boolean;
}

export interface JobIdentity {
  readonly jobId: string;
  /** CMD's pid. 0 if not yet known; null once CMD has exited, since the pid may be reused. */
  readonly pid: number | null;
  /** The wrapper's process id. A process that is older than the wrapper cannot belong to the job. */
  readonly wrapper: number;
}

type PidFilter = (pids: number[]) => number[];

/** Returns the job's running processes, excluding zombies. On Linux, `narrow` chooses the ids that are worth reading. */
export function listJobProcesses(job: JobIdentity, narrow: PidFilter = (pids) => pids): JobProcess[] {
  const candidates = process.platform === 'linux' ? scanProc(job, narrow) : scanWithPs(job);
  // If the system shows no processes (a chroot without /proc), only CMD itself is known.
  if (candidates.length === 0 && isAlive(job.pid))
    return [{ pid: job.pid, parent: job.wrapper, name: 'CMD', scope: 'group' }];
  const children = new Map<number, ProcessInfo[]>();
  for (const info of candidates) {
    const siblings = children.get(info.parent);
    if (siblings === undefined) children.set(info.parent, [info]);
    else siblings.push(info);
  }
  const found = new Map<number, JobProcess>();
  const add = (info: ProcessInfo): void => {
    if (found.has(info.pid) || info.pid === process.pid || info.pid === job.wrapper) return;
    found.set(info.pid, info);
    for (const child of children.get(info.pid) ?? []) add(child);
  };
  for (const info of candidates) if (info.hasJobId || info.pid === job.pid) add(info);
  return [...found.values()];
}

/** Returns the running processes in the cgroups whose path contains `id`, such as those of a container. Linux only. */
export function listCgroupProcesses(id: string): ListedProcess[] {
  return readdirSync('/proc').flatMap((entry) => {
    const pid = Number(entry);
    const stat = pid > 0 && fileContains(`/proc/${pid}/cgroup`, id) ? readStat(pid) : null;
    return stat === null ? [] : [{ pid, parent: stat.parent, name: stat.name }];
  });
}

function isAlive(pid: number | null): pid is number {
  try {
    return pid !== null && pid > 0 && process.kill(pid, 0);
  } catch {
    return false;
  }
}

/** Whether a process is stopped (SIGSTOP, Ctrl-Z). */
export function isProcessSuspended(pid: number): boolean {
  return (process.platform === 'linux' ? readStat(pid)?.state : stateFromPs(pid)) === 'T';
}

/** A process counts as stopped only when all its threads are, since each first completes its system call. */
export function runState(pid: number): 'running' | 'stopped' | 'exited' {
  const states = process.platform === 'linux' ? threadStates(pid) : [stateFromPs(pid)];
  const living = states.filter((state) => state !== undefined && state !== 'Z');
  if (living.length === 0) return 'exited';
  // A process under a debugger stops in state t.
  return living.every((state) => state === 'T' || state === 't') ? 'stopped' : 'running';
}

/** Cheap enough to be polled, because it reads the other threads only once the first has ended. */
export const hasExited = (pid: number): boolean =>
  readStat(`${pid}/task/${pid}`) === null && runState(pid) === 'exited';

function threadStates(pid: number): (string | undefined)[] {
  try {
    return readdirSync(`/proc/${pid}/task`).map((thread) => readStat(`${pid}/task/${thread}`)?.state);
  } catch {
    return [];
  }
}

function stateFromPs(pid: number): string | undefined {
  const { stdout } = spawnSync('ps', ['-o', 'stat=', '-p', String(pid)], { encoding: 'utf8' });
  return (stdout ?? '').trim()[0];
}

/**
 * Whether a process runs as another user (sudo). The user who started it may still be allowed to signal it, but not its
 * children.
 */
export function runsAsOtherUser(pid: number): boolean {
  const ownUid = process.geteuid?.();
  if (ownUid === undefined || ownUid === 0) return false;
  if (process.platform !== 'linux') {
    const { stdout } = spawnSync('ps', ['-o', 'uid=', '-p', String(pid)], { encoding: 'utf8' });
    return (stdout ?? '').trim() !== '' && Number(stdout) !== ownUid;
  }
  try {
    const effectiveUid = /^Uid:\t\d+\t(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1];
    return Number(effectiveUid) !== ownUid;
  } catch {
    return false;
  }
}

function scanProc({ jobId, wrapper }: JobIdentity, narrow: PidFilter): ProcessInfo[] {
  const wrapperStat = readStat(wrapper);
  // If the wrapper has exited, the caller is the watcher, which is also older than CMD.
  const earliestStartTicks = (wrapperStat ?? readStat(process.pid))?.startedAtTicks ?? 0;
  const classify = ({ group, session }: ProcessStat): JobProcess['scope'] => {
    if (group === wrapperStat?.group) return 'group';
    return session === wrapperStat?.session ? 'session' : 'detached';
  };
  const candidates: ProcessInfo[] = [];
  const names = existsSync('/proc') ? readdirSync('/proc') : [];
  for (const pid of narrow(names.map(Number).filter((each) => each > 0))) {
    const stat = readStat(pid);
    if (stat === null || stat.startedAtTicks < earliestStartTicks) continue;
    const hasJobId =
      fileContains(`/proc/${pid}/environ`, jobId) || fileContains(`/proc/${pid}/cgroup`, jobId);
    candidates.push({ pid, name: stat.name, parent: stat.parent, scope: classify(stat), hasJobId });
  }
  return candidates;
}

function fileContains(path: string, id: string): boolean {
  try {
    return readFileSync(path).includes(id);
  } catch {
    // The process has exited, or belongs to another user.
    return false;
  }
}

/** Null also for a process that has exited, and whose parent has not collected it yet. */
function readStat(pid: number | string): ProcessStat | null {
  const stat = readProcessStat(pid);
  return stat?.state === 'Z' || stat?.state === 'X' ? null : stat;
}

/** Uses POSIX's columns, and BSD's -E, which shows the environment after the command. */
function scanWithPs({ jobId, wrapper }: JobIdentity): ProcessInfo[] {
  // Match the variable, not the bare job id: the watcher has the id in its arguments, but is not part of the job.
  const jobIdPattern = new RegExp(`\\bBRAMBLE_JOB=[\\w,]*${jobId}`);
  const columns = ['-o', 'pid=', '-o', 'ppid=', '-o', 'pgid=', '-o', 'stat=', '-o', 'command='];
  const args = ['-A', '-E', '-ww', ...columns];
  const { stdout, pid: ps } = spawnSync('ps', args, { encoding: 'utf8', maxBuffer: 1 << 28 });
  const rows = (stdout ?? '').split('\n').flatMap((line) => {
    const row = /^\s*(\d+)\s+(\d+)\s+(\d+)\s+([^\sZ]\S*)\s+(.*)$/.exec(line);
    if (row === null) return [];
    const [pid, parent, group] = row.slice(1, 4).map(Number) as [number, number, number];
    // `ps` lists itself, and has inherited the job id from this process.
    if (pid === ps) return [];
    return [{ pid, parent, group, command: row[5] as string }];
  });
  const wrapperGroup = rows.find((row) => row.pid === wrapper)?.group;
  return rows.map(({ pid, parent, group, command }) => ({
    pid,
    parent,
    name: basename(command.split(' ')[0] as string),
    scope: group === wrapperGroup ? 'group' : 'detached',
    hasJobId: jobIdPattern.test(command),
  }));
}
