// Other tests can make the host's disk slow enough to fire an alert, so the watched servers store their data in memory.

import { execFileSync } from 'node:child_process';
import { type Teardown, temporaryFolder } from '../support/processes.ts';

export function memoryFolder(t: Teardown): string {
  const folder = temporaryFolder(t);
  execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', folder]);
  t.teardown(() => void execFileSync('umount', ['--lazy', folder]));
  return folder;
}
