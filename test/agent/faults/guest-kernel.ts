// Lends the netem of user-mode Linux to agents on this machine. An agent inside the guest would take many seconds for
// each fault, because a fork of Node is slow there. The guest has a copy of the test's network namespaces, in which
// each tc command and the probe traffic run. The servers' own traffic does not pass through it.

import { execFileSync } from 'node:child_process';
import { closeSync, openSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startProgram, type Teardown, temporaryFolder } from '../../support/processes.ts';
import { startGuest } from '../../support/user-mode-linux.ts';

const SCRIPT = join(import.meta.dirname, 'guest-kernel.sh');

/** Resolves to two command prefixes: `inGuest` runs a command there, and `wrapper` runs only its tc there. */
export async function startGuestKernel(t: Teardown): Promise<{ inGuest: string[]; wrapper: string[] }> {
  const folder = temporaryFolder(t);
  const openPipe = (name: string): number => {
    execFileSync('mkfifo', [join(folder, name)]);
    const descriptor = openSync(join(folder, name), 'r+');
    t.teardown(() => closeSync(descriptor));
    return descriptor;
  };
  startGuest(t, ['/bin/bash', SCRIPT], [openPipe('requests'), openPipe('replies')]);
  await startProgram(t, 'grep', ['-q', '^ready', 'replies'], { folder }).ended;
  const tc = `#!/bin/sh
[ "$1" = -batch ] || exec </dev/null
exec '${SCRIPT}' run '${folder}' nsenter --net="/run/netns/$(ip netns identify)" tc "$@"
`;
  writeFileSync(join(folder, 'tc'), tc, { mode: 0o755 });
  return { inGuest: [SCRIPT, 'run', folder], wrapper: ['unshare', '--mount', SCRIPT, 'wrap', folder] };
}
