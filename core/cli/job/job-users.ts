/**
 * Notices early if a part of a job runs as another user (sudo). If the lock is lost, bramble can ask that part to end,
 * since sudo passes TERM on, but cannot force it. Root can end every process, and so can a user who may write to the
 * job's control group.
 */

import { accessSync, constants } from 'node:fs';
import { basename, join } from 'node:path';
import process from 'node:process';
import { isOtherUsers, type JobProcess } from './job-processes.ts';

/**
 * The first look comes soon, since most jobs start their programs at once. Each further look comes after twice the
 * time.
 */
const FIRST_LOOK_MS = 250;
const LOOK_MS_MAX = 60_000;

const CHANGES_USER = ['sudo', 'su', 'doas', 'pkexec', 'run0'];

/**
 * Whether `program` changes the user, and bramble cannot force it to end. This is known before the program starts, so
 * the user reads it before the program asks for a password.
 */
export function changesUser(program: string, cgroup: string | null): boolean {
  return CHANGES_USER.includes(basename(program)) && !canEndAll(cgroup);
}

function canEndAll(cgroup: string | null): boolean {
  if (process.getuid?.() === 0) return true;
  if (cgroup === null) return false;
  try {
    accessSync(join(cgroup, 'cgroup.kill'), constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

/** Calls `onOtherUser` once, with the name of the first such process. Returns a function that ends the watch. */
export function watchForOthers(how: {
  readonly processes: () => readonly JobProcess[];
  readonly cgroup: string | null;
  readonly onOtherUser: (name: string) => void;
}): () => void {
  if (canEndAll(how.cgroup)) return () => {};
  let timer: NodeJS.Timeout;
  const lookAfter = (delayMs: number): void => {
    timer = setTimeout(() => {
      const other = how.processes().find(({ pid }) => isOtherUsers(pid));
      if (other !== undefined) how.onOtherUser(other.name);
      else lookAfter(Math.min(2 * delayMs, LOOK_MS_MAX));
    }, delayMs).unref();
  };
  lookAfter(FIRST_LOOK_MS);
  return () => clearTimeout(timer);
}
