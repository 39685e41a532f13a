/**
 * Hands on to a child what Node does not hand on by itself: the open descriptors from 3 on (make's job server, `exec
 * 3>`, `flock 9`), and the exact bytes of the environment, which Node turns into text.
 */

import { ChildProcess } from 'node:child_process';
import { fstatSync, type Stats, statSync } from 'node:fs';
import process from 'node:process';

/**
 * When Node starts, it keeps its children from inheriting descriptors: always the first 16, and then as many as follow
 * without a gap.
 */
const ALWAYS_KEPT = 16;
/** The clock by which the system dates a pipe moves in steps of this length. */
const CLOCK_STEP_MS = 4;

/**
 * Returns the descriptors from 3 on that this process was started with. Call this before the process opens any of its
 * own.
 *
 * Node itself has opened some by then, which are left out. These are event queues, which have no file type; pipes of
 * which this process holds both ends; and after them /dev/null, once, as a reserve. A program under make also holds
 * both ends of a pipe. That pipe is older than this process, or MAKEFLAGS names it.
 */
export function inheritedDescriptors(environment: Readonly<Record<string, string | undefined>>): number[] {
  const open = new Map<number, Stats>();
  for (let descriptor = 3; ; descriptor++) {
    const stats = statOf(descriptor);
    if (stats !== null) open.set(descriptor, stats);
    else if (descriptor >= ALWAYS_KEPT) break;
  }
  const jobServer = /--jobserver-(?:auth|fds)=(\d+),(\d+)/.exec(environment.MAKEFLAGS ?? '') ?? [];
  const named = jobServer.slice(1).map(Number);
  const ends = [...open.values()].map((stats) => stats.ino);
  const lastQueue = Math.max(...[...open].filter(([, stats]) => !hasKind(stats)).map(([each]) => each));
  const reserve = statSync('/dev/null').rdev;
  const isOwn = (descriptor: number, stats: Stats): boolean => {
    if (stats.isFIFO()) {
      const since = performance.timeOrigin - CLOCK_STEP_MS;
      const isNew = Math.min(stats.atimeMs, stats.mtimeMs, stats.ctimeMs) >= since;
      return isNew && ends.filter((inode) => inode === stats.ino).length > 1;
    }
    return !hasKind(stats) || (stats.rdev === reserve && descriptor > lastQueue);
  };
  return [...open]
    .filter(([each, stats]) => named.includes(each) || !isOwn(each, stats))
    .map(([each]) => each);
}

function hasKind(stats: Stats): boolean {
  const kinds = [
    'isFile',
    'isDirectory',
    'isFIFO',
    'isSocket',
    'isCharacterDevice',
    'isBlockDevice',
  ] as const;
  return kinds.some((kind) => stats[kind]());
}

function statOf(descriptor: number): Stats | null {
  try {
    return fstatSync(descriptor);
  } catch {
    return null;
  }
}

/** Returns the `stdio` option with which a child gets 0 to 2 and each descriptor under its own number. */
export function handedOn(descriptors: readonly number[]): ('inherit' | 'ignore' | number)[] {
  const stdio: ('inherit' | 'ignore' | number)[] = ['inherit', 'inherit', 'inherit'];
  for (const each of descriptors) stdio[each] = each;
  return Array.from(stdio, (each) => each ?? 'ignore');
}

/**
 * Starts a program with exactly the environment of this process, byte for byte. `spawn` would pass the environment on
 * as text, in which U+FFFD stands for bytes that are not UTF-8. `spawn` itself uses the class ChildProcess. If that
 * class gets no list of variables, the system hands the environment on.
 */
export function spawnWithEnvironment(
  argv: readonly string[],
  options: { readonly folder: string; readonly descriptors: readonly number[] },
): ChildProcess {
  const child = new ChildProcess() as ChildProcess & { spawn(options: object): number };
  child.spawn({ file: argv[0], args: argv, cwd: options.folder, stdio: handedOn(options.descriptors) });
  return child;
}

/** Changes this process's environment; null removes a variable. */
export function setVariables(variables: Readonly<Record<string, string | null>>): void {
  for (const [name, value] of Object.entries(variables)) {
    if (value === null) delete process.env[name];
    else process.env[name] = value;
  }
}
