/**
 * Finds the processes that belong to the job of `lock NAME -- CMD`: CMD, every process that a process of the job has
 * started, and every process with the job's mark. The mark is in the environment and in the name of the control group.
 * It finds processes whose parents have ended. Only a process's own user can read its environment, but every user can
 * read the name of its control group.
 *
 * Linux has all this in /proc. On other systems `ps` gives it, but without control groups. On macOS it does not show
 * the environment of the system's own programs either.
 */

import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import process from 'node:process';

export interface JobProcess {
  readonly pid: number;
  readonly name: string;
  /**
   * `group`: in the wrapper's process group, where CMD begins. `session`: in another group of its session (`timeout`, a
   * shell with `set -m`). `away`: in another session (`setsid`, a daemon). Only Linux tells the last two apart; on
   * other systems both are `away`.
   */
  readonly place: 'group' | 'session' | 'away';
}

interface Seen extends JobProcess {
  readonly parent: number;
  readonly isMarked: boolean;
}

export interface JobIdentity {
  readonly mark: string;
  /** CMD's process id. 0: it is not known. Null: CMD has ended, and another process may have the number. */
  readonly pid: number | null;
  /** The wrapper's process id. A process that is older than the wrapper cannot belong to the job. */
  readonly wrapper: number;
}

/** Returns the processes that run now. One that has ended, but was not waited for, is left out. */
export function processesOf(job: JobIdentity): JobProcess[] {
  const seen = process.platform === 'linux' ? seenInProc(job) : seenByPs(job);
  // If the system shows no processes (a chroot without /proc), only CMD itself is known.
  if (seen.length === 0 && isThere(job.pid)) return [{ pid: job.pid, name: 'CMD', place: 'group' }];
  const children = new Map<number, Seen[]>();
  for (const each of seen) {
    const siblings = children.get(each.parent);
    if (siblings === undefined) children.set(each.parent, [each]);
    else siblings.push(each);
  }
  const found = new Map<number, JobProcess>();
  const add = (each: Seen): void => {
    if (found.has(each.pid) || each.pid === process.pid || each.pid === job.wrapper) return;
    found.set(each.pid, each);
    for (const child of children.get(each.pid) ?? []) add(child);
  };
  for (const each of seen) if (each.isMarked || each.pid === job.pid) add(each);
  return [...found.values()];
}

function isThere(pid: number | null): pid is number {
  try {
    return pid !== null && pid > 0 && process.kill(pid, 0);
  } catch {
    return false;
  }
}

/** Whether a process is stopped (SIGSTOP, Ctrl-Z). */
export function isStopped(pid: number): boolean {
  if (process.platform === 'linux') return readStat(pid)?.state === 'T';
  const { stdout } = spawnSync('ps', ['-o', 'stat=', '-p', String(pid)], { encoding: 'utf8' });
  return (stdout ?? '').trim().startsWith('T');
}

/**
 * Whether a process acts as another user (sudo). If the same person started it, this process may still be allowed to
 * signal it. But it may not end what that process starts.
 */
export function isOtherUsers(pid: number): boolean {
  const own = process.geteuid?.();
  if (own === undefined || own === 0) return false;
  if (process.platform !== 'linux') {
    const { stdout } = spawnSync('ps', ['-o', 'uid=', '-p', String(pid)], { encoding: 'utf8' });
    return (stdout ?? '').trim() !== '' && Number(stdout) !== own;
  }
  try {
    const effective = /^Uid:\t\d+\t(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1];
    return Number(effective) !== own;
  } catch {
    return false;
  }
}

interface Stat {
  readonly state: string;
  readonly name: string;
  readonly parent: number;
  readonly group: number;
  readonly session: number;
  readonly startedAtTicks: number;
}

function seenInProc({ mark, wrapper }: JobIdentity): Seen[] {
  const from = readStat(wrapper);
  // If the wrapper is gone, the watcher calls this. The watcher is older than CMD too, so its own start serves as well.
  const since = (from ?? readStat(process.pid))?.startedAtTicks ?? 0;
  const placeOf = ({ group, session }: Stat): JobProcess['place'] => {
    if (group === from?.group) return 'group';
    return session === from?.session ? 'session' : 'away';
  };
  const seen: Seen[] = [];
  for (const name of existsSync('/proc') ? readdirSync('/proc') : []) {
    const pid = Number(name);
    if (!(pid > 0)) continue;
    const stat = readStat(pid);
    if (stat === null || stat.startedAtTicks < since) continue;
    const isMarked = holds(`/proc/${pid}/environ`, mark) || holds(`/proc/${pid}/cgroup`, mark);
    seen.push({ pid, name: stat.name, parent: stat.parent, place: placeOf(stat), isMarked });
  }
  return seen;
}

function holds(path: string, mark: string): boolean {
  try {
    return readFileSync(path).includes(mark);
  } catch {
    // The process has ended, or it belongs to another user.
    return false;
  }
}

/** Reads proc_pid_stat(5). The process's name is in parentheses, and may itself have some. */
function readStat(pid: number): Stat | null {
  let text: string;
  try {
    text = readFileSync(`/proc/${pid}/stat`, 'latin1');
  } catch {
    return null;
  }
  const nameEnd = text.lastIndexOf(')');
  const fields = text.slice(nameEnd + 2).split(' ');
  const [state = 'X', parent, group, session] = fields;
  if (state === 'Z' || state === 'X') return null;
  return {
    state,
    name: text.slice(text.indexOf('(') + 1, nameEnd),
    parent: Number(parent),
    group: Number(group),
    session: Number(session),
    startedAtTicks: Number(fields[19]),
  };
}

/** Uses POSIX's columns, and BSD's -E, which shows the environment after the command. */
function seenByPs({ mark, wrapper }: JobIdentity): Seen[] {
  // The watcher has the mark among its arguments, and is no part of the job.
  const marked = new RegExp(`\\bBRAMBLE_JOB=[\\w,]*${mark}`);
  const columns = ['-o', 'pid=', '-o', 'ppid=', '-o', 'pgid=', '-o', 'stat=', '-o', 'command='];
  const args = ['-A', '-E', '-ww', ...columns];
  const { stdout, pid: ps } = spawnSync('ps', args, { encoding: 'utf8', maxBuffer: 1 << 28 });
  const rows = (stdout ?? '').split('\n').flatMap((line) => {
    const row = /^\s*(\d+)\s+(\d+)\s+(\d+)\s+([^\sZ]\S*)\s+(.*)$/.exec(line);
    if (row === null) return [];
    const [pid, parent, group] = row.slice(1, 4).map(Number) as [number, number, number];
    // `ps` lists itself, with the mark that it has from this process.
    if (pid === ps) return [];
    return [{ pid, parent, group, command: row[5] as string }];
  });
  const wrapperGroup = rows.find((row) => row.pid === wrapper)?.group;
  return rows.map(({ pid, parent, group, command }) => ({
    pid,
    parent,
    name: basename(command.split(' ')[0] as string),
    place: group === wrapperGroup ? 'group' : 'away',
    isMarked: marked.test(command),
  }));
}
