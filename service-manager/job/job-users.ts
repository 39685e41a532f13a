/**
 * Detects early that part of a job runs as another user (sudo). If the lock is lost, bramble can send it TERM, which
 * sudo forwards, but cannot kill it. Only root, or a user with write access to the job's cgroup, can kill every
 * process.
 */

import { accessSync, constants } from 'node:fs';
import { basename, join } from 'node:path';
import process from 'node:process';
import { type JobProcess, runsAsOtherUser } from './job-processes.ts';

/** The first poll is early, since most jobs start their programs immediately. The interval then doubles. */
const FIRST_POLL_MS = 250;
const POLL_MS_MAX = 60_000;

const USER_SWITCHING_PROGRAMS = ['sudo', 'su', 'doas', 'pkexec', 'run0'];

/**
 * Whether `program` switches to a user whose processes bramble cannot kill. This is known in advance, so the warning
 * precedes any password prompt.
 */
export function changesUser(program: string, cgroup: string | null): boolean {
  return USER_SWITCHING_PROGRAMS.includes(basename(program)) && !canKillAll(cgroup);
}

function canKillAll(cgroup: string | null): boolean {
  if (process.getuid?.() === 0) return true;
  if (cgroup === null) return false;
  try {
    accessSync(join(cgroup, 'cgroup.kill'), constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

/**
 * Calls `onOtherUser` once, with the name of the first process of another user. Returns a function that stops polling.
 */
export function watchForOtherUsers(options: {
  readonly processes: () => readonly JobProcess[];
  readonly cgroup: string | null;
  readonly onOtherUser: (name: string) => void;
}): () => void {
  if (canKillAll(options.cgroup)) return () => {};
  let timer: NodeJS.Timeout;
  const schedulePoll = (delayMs: number): void => {
    timer = setTimeout(() => {
      const other = options.processes().find(({ pid }) => runsAsOtherUser(pid));
      if (other !== undefined) options.onOtherUser(other.name);
      else schedulePoll(Math.min(2 * delayMs, POLL_MS_MAX));
    }, delayMs).unref();
  };
  schedulePoll(FIRST_POLL_MS);
  return () => clearTimeout(timer);
}
