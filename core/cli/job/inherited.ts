/**
 * Passes to a child what Node does not: inherited file descriptors from 3 up (make's jobserver, `exec 3>`, `flock 9`),
 * and the raw bytes of the environment, which Node decodes as UTF-8.
 */

import { ChildProcess } from 'node:child_process';
import { fstatSync, type Stats, statSync } from 'node:fs';
import process from 'node:process';
import { spawnWithInput } from './input-file.ts';

/** At startup, Node sets close-on-exec on the first 16 descriptors, and on those that follow without a gap. */
const CLOEXEC_DESCRIPTORS_MIN = 16;
/** The resolution of the kernel's timestamps on pipes. */
const TIMESTAMP_RESOLUTION_MS = 4;

/**
 * Returns the descriptors from 3 up that this process inherited. Call this before opening any file.
 *
 * Excludes those that Node has already opened: event queues, which have no file type; pipes with both ends in this
 * process; and, after them, one spare /dev/null. A process under make also holds both ends of a pipe, but that pipe
 * predates the process or is listed in MAKEFLAGS.
 */
export function inheritedDescriptors(environment: Readonly<Record<string, string | undefined>>): number[] {
  const openDescriptors = new Map<number, Stats>();
  for (let descriptor = 3; ; descriptor++) {
    const stats = tryFstat(descriptor);
    if (stats !== null) openDescriptors.set(descriptor, stats);
    else if (descriptor >= CLOEXEC_DESCRIPTORS_MIN) break;
  }
  const jobServer = /--jobserver-(?:auth|fds)=(\d+),(\d+)/.exec(environment.MAKEFLAGS ?? '') ?? [];
  const jobServerDescriptors = jobServer.slice(1).map(Number);
  const inodes = [...openDescriptors.values()].map((stats) => stats.ino);
  const lastEventQueueFd = Math.max(
    ...[...openDescriptors].filter(([, stats]) => !hasFileType(stats)).map(([fd]) => fd),
  );
  const devNullDevice = statSync('/dev/null').rdev;
  const isOpenedByNode = (descriptor: number, stats: Stats): boolean => {
    if (stats.isFIFO()) {
      const startedAtMs = performance.timeOrigin - TIMESTAMP_RESOLUTION_MS;
      const isNew = Math.min(stats.atimeMs, stats.mtimeMs, stats.ctimeMs) >= startedAtMs;
      return isNew && inodes.filter((inode) => inode === stats.ino).length > 1;
    }
    return !hasFileType(stats) || (stats.rdev === devNullDevice && descriptor > lastEventQueueFd);
  };
  return [...openDescriptors]
    .filter(([fd, stats]) => jobServerDescriptors.includes(fd) || !isOpenedByNode(fd, stats))
    .map(([fd]) => fd);
}

function hasFileType(stats: Stats): boolean {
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

function tryFstat(descriptor: number): Stats | null {
  try {
    return fstatSync(descriptor);
  } catch {
    return null;
  }
}

/** Returns the `stdio` option that passes 0 to 2 and each of `descriptors` to a child under the same number. */
export function inheritedStdio(descriptors: readonly number[]): ('inherit' | 'ignore' | number)[] {
  const stdio: ('inherit' | 'ignore' | number)[] = ['inherit', 'inherit', 'inherit'];
  for (const fd of descriptors) stdio[fd] = fd;
  return Array.from(stdio, (fd) => fd ?? 'ignore');
}

/**
 * Spawns a program with this process's environment, byte for byte. `spawn` would re-encode it and replace invalid UTF-8
 * with U+FFFD. The underlying ChildProcess class inherits the raw environment if it is given no variables.
 */
export function spawnWithEnvironment(
  argv: readonly string[],
  options: {
    readonly folder: string;
    readonly descriptors: readonly number[];
    readonly input?: Uint8Array | undefined;
  },
): ChildProcess {
  const [, ...others] = inheritedStdio(options.descriptors);
  const spawn = (stdin: number | 'pipe' | 'inherit'): ChildProcess => {
    const child = new ChildProcess() as ChildProcess & { spawn(options: object): number };
    child.spawn({ file: argv[0], args: argv, cwd: options.folder, stdio: [stdin, ...others] });
    return child;
  };
  return options.input === undefined ? spawn('inherit') : spawnWithInput(options.input, spawn);
}

/** Changes this process's environment; null removes a variable. */
export function setVariables(variables: Readonly<Record<string, string | null>>): void {
  for (const [name, value] of Object.entries(variables)) {
    if (value === null) delete process.env[name];
    else process.env[name] = value;
  }
}
