// Runs a program in user-mode Linux, whose kernel has netem.

import { spawn } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Teardown, temporaryFolder } from './processes.ts';

const MODULES = '/usr/lib/uml/modules';

/** Resolves to the JSON that the program prints after `RESULT`. `variables` have the form `NAME=value`. */
export async function runInGuest<Result>(
  t: Teardown,
  program: string,
  variables: readonly string[] = [],
): Promise<Result> {
  // Each system call of the guest switches between two host processes, which is faster on one core.
  const [, core = '0'] =
    /^Cpus_allowed_list:.*?(\d+)$/m.exec(readFileSync('/proc/self/status', 'utf8')) ?? [];
  const guest = spawn(
    'taskset',
    [
      ...['-c', core, 'linux.uml'],
      ...['mem=2048M', 'root=/dev/root', 'rootfstype=hostfs', 'rootflags=/', 'ro', 'quiet', 'con=null'],
      ...[
        'con0=null,fd:1',
        `uml_dir=${temporaryFolder(t)}`,
        'umid=netem',
        `init=${join(import.meta.dirname, 'netem-guest.sh')}`,
      ],
      ...[`NODE=${process.execPath}`, `GUEST=${program}`, ...variables],
      `MODULES=${MODULES}/${readdirSync(MODULES)[0]}`,
    ],
    // A session of its own: the guest's processes are threads and children that end with their group.
    { stdio: ['ignore', 'pipe', 'ignore'], detached: true, env: { ...process.env, TMPDIR: '/dev/shm' } },
  );
  t.teardown(() => {
    try {
      process.kill(-(guest.pid as number), 'SIGKILL');
    } catch {
      // The guest has already switched itself off.
    }
  });
  let said = '';
  for await (const part of guest.stdout) said += String(part);
  const line = /^RESULT (.*)$/m.exec(said)?.[1];
  if (line === undefined) throw new Error(`the guest said: ${said.slice(-4_000)}`);
  return JSON.parse(line) as Result;
}
