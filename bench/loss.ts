// Measures one client's appends under packet loss. It runs netem in user-mode Linux, because host kernels often lack
// it.

import { spawn } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { programPath } from '#core/node/programs.ts';
import { firstOutputLine, withTimeout } from './processes.ts';
import type { Series } from './results.ts';
import type { RunOptions } from './run.ts';

const resolvePath = (name: string): string => fileURLToPath(new URL(name, import.meta.url));
const MODULES = '/usr/lib/uml/modules';

/** `folder` holds the guest's control files. */
export async function measurePacketLoss(
  { folder, binary, hasEtcd }: Pick<RunOptions, 'folder' | 'binary' | 'hasEtcd'>,
  { percent, seconds }: { percent: number; seconds: number },
): Promise<Series[]> {
  if (firstOutputLine('linux.uml', '--version') === null) {
    throw new Error('needs user-mode Linux and busybox; on Debian: apt-get install user-mode-linux busybox');
  }
  const settings = {
    init: resolvePath('../test/support/netem-guest.sh'),
    NODE: process.execPath,
    GUEST: resolvePath('./loss-guest.ts'),
    MODULES: `${MODULES}/${readdirSync(MODULES)[0]}`,
    LOSS_PERCENT: percent,
    LOSS_SECONDS: seconds,
    LOSS_BINARY: binary,
    LOSS_SYSTEMS: hasEtcd ? 'bramble,etcd' : 'bramble',
    uml_dir: folder,
    umid: 'loss',
  };
  const kernelArgs = [
    'mem=1536M',
    'root=/dev/root',
    'rootfstype=hostfs',
    'rootflags=/',
    'ro',
    'quiet',
    'con=null',
    'con0=null,fd:1',
  ];
  const parameters = Object.entries(settings).map(([name, value]) => `${name}=${value}`);
  // Use a separate session, so that killing the process group stops all of the guest's threads and children.
  const guest = spawn(programPath('linux.uml'), [...kernelArgs, ...parameters], {
    stdio: ['ignore', 'pipe', 'ignore'],
    detached: true,
    env: { ...process.env, TMPDIR: '/dev/shm' },
  });
  const killGuest = (): void => {
    try {
      process.kill(-(guest.pid as number), 'SIGKILL');
    } catch {
      // The guest has already exited.
    }
  };
  process.on('exit', killGuest);
  try {
    let output = '';
    const reading = (async () => {
      for await (const part of guest.stdout ?? []) output += String(part);
    })();
    await withTimeout(4 * seconds + 60, 'user-mode Linux', reading);
    const line = /^RESULT (.*)$/m.exec(output)?.[1];
    if (line === undefined) throw new Error(`user-mode Linux printed no result: ${output.slice(-1_000)}`);
    return JSON.parse(line) as Series[];
  } finally {
    killGuest();
    process.off('exit', killGuest);
  }
}
