// One client's appends while packets are lost: real netem, in user-mode Linux, since the machine's own kernel often
// lacks it.

import { spawn } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { firstLine, within } from './processes.ts';
import type { Figures } from './results.ts';

const here = (name: string): string => fileURLToPath(new URL(name, import.meta.url));
const MODULES = '/usr/lib/uml/modules';

/** `programs`: the folder that buildBramble was given. */
export async function loss(
  programs: string,
  { percent, seconds }: { percent: number; seconds: number },
): Promise<Figures[]> {
  if (firstLine('linux.uml', '--version') === null) {
    throw new Error('needs user-mode Linux and busybox; on Debian: apt-get install user-mode-linux busybox');
  }
  const settings = {
    init: here('../test/support/netem-guest.sh'),
    NODE: process.execPath,
    GUEST: here('./loss-guest.ts'),
    MODULES: `${MODULES}/${readdirSync(MODULES)[0]}`,
    LOSS_PERCENT: percent,
    LOSS_SECONDS: seconds,
    LOSS_PROGRAMS: programs,
    uml_dir: programs,
    umid: 'loss',
  };
  const kernel = [
    'mem=1536M',
    'root=/dev/root',
    'rootfstype=hostfs',
    'rootflags=/',
    'ro',
    'quiet',
    'con=null',
    'con0=null,fd:1',
  ];
  const told = Object.entries(settings).map(([name, value]) => `${name}=${value}`);
  // A session of its own: the guest's processes are threads and children that end with their group.
  const guest = spawn('linux.uml', [...kernel, ...told], {
    stdio: ['ignore', 'pipe', 'ignore'],
    detached: true,
    env: { ...process.env, TMPDIR: '/dev/shm' },
  });
  const end = (): void => {
    try {
      process.kill(-(guest.pid as number), 'SIGKILL');
    } catch {
      // The guest has already switched itself off.
    }
  };
  process.on('exit', end);
  try {
    let said = '';
    const reading = (async () => {
      for await (const part of guest.stdout ?? []) said += String(part);
    })();
    await within(4 * seconds + 60, 'user-mode Linux', reading);
    const line = /^RESULT (.*)$/m.exec(said)?.[1];
    if (line === undefined) throw new Error(`user-mode Linux said: ${said.slice(-1_000)}`);
    return JSON.parse(line) as Figures[];
  } finally {
    end();
    process.off('exit', end);
  }
}
