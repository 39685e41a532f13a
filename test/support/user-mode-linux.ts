// Runs a program in user-mode Linux, whose kernel has netem.

import { type ChildProcess, spawn } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { allowedCpus } from './cpus.ts';
import { type Teardown, temporaryFolder } from './processes.ts';

const MODULES = '/usr/lib/uml/modules';

/** Starts a guest that runs `script` with `interpreter`. Its console uses the two file descriptors, or else a pipe. */
export function startGuest(
  t: Teardown,
  [interpreter, script]: readonly [string, string],
  terminal?: readonly [number, number],
): ChildProcess {
  // Each system call of the guest switches between two host processes, which is faster on one core.
  const core = String(allowedCpus().at(-1));
  const folder = temporaryFolder(t);
  const guest = spawn(
    'taskset',
    [
      ...['-c', core, join(import.meta.dirname, 'uml-kernel.sh'), folder],
      ...['mem=2048M', 'root=/dev/root', 'rootfstype=hostfs', 'rootflags=/', 'ro', 'quiet', 'con=null'],
      ...[
        `con0=${terminal ? 'fd:0' : 'null'},fd:1`,
        `uml_dir=${folder}`,
        'umid=netem',
        `init=${join(import.meta.dirname, 'netem-guest.sh')}`,
      ],
      ...[`INTERPRETER=${interpreter}`, `GUEST=${script}`],
      `MODULES=${MODULES}/${readdirSync(MODULES)[0]}`,
    ],
    // A session of its own: the guest's processes are threads and children that end with their group.
    {
      stdio: [terminal?.[0] ?? 'ignore', terminal?.[1] ?? 'pipe', 'ignore'],
      detached: true,
      env: { ...process.env, TMPDIR: '/dev/shm' },
    },
  );
  t.teardown(() => {
    try {
      process.kill(-(guest.pid as number), 'SIGKILL');
    } catch {
      // The guest has already switched itself off.
    }
  });
  return guest;
}

/** Resolves to the JSON that the program prints after `RESULT`. */
export async function runInGuest<Result>(t: Teardown, program: string): Promise<Result> {
  const guest = startGuest(t, [process.execPath, program]);
  let said = '';
  for await (const part of guest.stdout!) said += String(part);
  const line = /^RESULT (.*)$/m.exec(said)?.[1];
  if (line === undefined) throw new Error(`the guest said: ${said.slice(-4_000)}`);
  return JSON.parse(line) as Result;
}
