// Simulates a slow disk equally for both systems: strace delays each return from fdatasync and fsync.

import { fileURLToPath } from 'node:url';
import { firstOutputLine, type Program } from './processes.ts';

/** For Node's `--import`: makes a server sync by fdatasync, as etcd does. */
export const SEPARATE_SYNCS = fileURLToPath(new URL('./separate-syncs.ts', import.meta.url));

/** Returns the reason why syncs cannot be delayed on this machine, or null. */
export function slowSyncsUnavailableReason(): string | null {
  if (firstOutputLine('strace', '--version') === null)
    return 'needs strace; on Debian: apt-get install strace';
  const { command, args } = withSlowSyncs({ command: 'true', args: [] }, 1);
  return firstOutputLine(command, ...args) === null
    ? 'strace is not permitted to trace processes on this machine'
    : null;
}

/** Wraps a program in strace. With `-D`, the program remains the direct child process. */
export function withSlowSyncs({ command, args }: Program, milliseconds: number): Program {
  const calls = 'fdatasync,fsync';
  const delay = `inject=${calls}:delay_exit=${milliseconds * 1_000}`;
  const options = ['-D', '-f', '--seccomp-bpf', '-o', '/dev/null', '-e', `trace=${calls}`, '-e', delay];
  return { command: 'strace', args: [...options, command, ...args] };
}
