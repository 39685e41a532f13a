/**
 * Passes to a child what Node does not: inherited file descriptors from 3 up (make's jobserver, `exec 3>`, `flock 9`),
 * and the raw bytes of the environment, which Node decodes as UTF-8.
 */

import { ChildProcess } from 'node:child_process';
import { fstatSync, readdirSync, type Stats, statSync } from 'node:fs';
import { constants } from 'node:os';
import process from 'node:process';
import { spawnWithInput } from './input-file.ts';

/** At startup, Node sets close-on-exec on the first 16 descriptors, and on those that follow without a gap. */
const CLOEXEC_DESCRIPTORS_MIN = 16;
/** The resolution of the kernel's timestamps on pipes. */
const TIMESTAMP_RESOLUTION_MS = 4;

type OpenDescriptors = (readonly [number, Stats])[];

/**
 * Returns the descriptors from 3 up that this process inherited. Call this before opening any file.
 *
 * Excludes those that Node has already opened: event queues, pipes and, after them, one spare /dev/null.
 */
export function inheritedDescriptors(environment: Readonly<Record<string, string | undefined>>): number[] {
  const open: OpenDescriptors = [];
  let gap = 3;
  for (; ; gap++) {
    const stats = tryFstat(gap);
    if (stats !== null) open.push([gap, stats]);
    else if (gap >= CLOEXEC_DESCRIPTORS_MIN) break;
  }
  const isLinux = process.platform === 'linux';
  // On macOS, libuv closes every descriptor that it is not told to pass, also that of `<(command)` or `flock 200`.
  if (!isLinux) open.push(...descriptorsAbove(gap));
  const jobServer = /--jobserver-(?:auth|fds)=(\d+),(\d+)/.exec(environment.MAKEFLAGS ?? '') ?? [];
  const jobServerDescriptors = jobServer.slice(1).map(Number);
  const queues = open.filter(([, stats]) => isEventQueue(stats)).map(([fd]) => fd);
  const devNullDevice = statSync('/dev/null').rdev;
  const isInherited = (fd: number, stats: Stats): boolean => {
    if (queues.includes(fd)) return false;
    // Node's first descriptor is an event queue, and each new descriptor gets the lowest free number.
    if (jobServerDescriptors.includes(fd) || fd > gap || (!isLinux && fd < (queues[0] ?? 0))) return true;
    // This process has both ends of Node's pipes. Only Linux shows that, by giving them one inode.
    if (stats.isFIFO())
      return (
        predatesProcess(stats) || (isLinux && open.filter(([, { ino }]) => ino === stats.ino).length === 1)
      );
    // Elsewhere, a socket may belong to a system library, and a descriptor that cannot be passed fails the spawn.
    if (stats.isSocket()) return isLinux;
    return stats.rdev !== devNullDevice || fd < (queues.at(-1) ?? 0);
  };
  return open.filter(([fd, stats]) => isInherited(fd, stats)).map(([fd]) => fd);
}

function descriptorsAbove(gap: number): OpenDescriptors {
  try {
    return readdirSync('/dev/fd')
      .map(Number)
      .flatMap((fd) => {
        const stats = fd > gap ? tryFstat(fd) : null;
        return stats === null ? [] : [[fd, stats] as const];
      });
  } catch {
    return [];
  }
}

function predatesProcess({ atimeMs, mtimeMs, ctimeMs }: Stats): boolean {
  return Math.min(atimeMs, mtimeMs, ctimeMs) < performance.timeOrigin - TIMESTAMP_RESOLUTION_MS;
}

/** Linux gives an event queue no file type. macOS reports a FIFO without an inode (kqueue_stat in XNU). */
function isEventQueue(stats: Stats): boolean {
  return !hasFileType(stats) || (stats.isFIFO() && stats.ino === 0);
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
    /** The child's stdout and stderr, instead of this process's. */
    readonly output?: readonly (number | 'pipe' | 'inherit')[] | undefined;
  },
): ChildProcess {
  const [, stdout, stderr, ...extra] = inheritedStdio(options.descriptors);
  const others = [...(options.output ?? [stdout, stderr]), ...extra];
  const spawn = (stdin: number | 'pipe' | 'inherit'): ChildProcess =>
    withShellFallback(argv, (args) => {
      const child = new ChildProcess() as ChildProcess & { spawn(options: object): number };
      child.spawn({ file: args[0], args, cwd: options.folder, stdio: [stdin, ...others] });
      return child;
    });
  return options.input === undefined ? spawn('inherit') : spawnWithInput(options.input, spawn);
}

/** Linux passes a script without a `#!` line to the shell (execvp). macOS refuses it (posix_spawn). */
export function withShellFallback(
  argv: readonly string[],
  spawn: (args: readonly string[]) => ChildProcess,
): ChildProcess {
  try {
    return spawn(argv);
  } catch (error) {
    // Older versions of libuv have no name for this error.
    if ((error as NodeJS.ErrnoException).errno !== -constants.errno.ENOEXEC) throw error;
    return spawn(['/bin/sh', '-c', 'exec "$0" "$@"', ...argv]);
  }
}

/** Changes this process's environment; null removes a variable. */
export function setVariables(variables: Readonly<Record<string, string | null>>): void {
  for (const [name, value] of Object.entries(variables)) {
    if (value === null) delete process.env[name];
    else process.env[name] = value;
  }
}
