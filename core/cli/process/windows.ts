/** Refuses what does not work on Windows itself, and says how it works there: in WSL2. */

import process from 'node:process';
import type { Command, Family } from '../parsing/command.ts';
import { type CommandError, wrongUsage } from './exit.ts';

/** What runs servers needs directories that can be synced, signals, and locks of the kernel. */
const FOR_UNIX: readonly Family[] = ['server', 'agent', 'gateway', 'lab'];

/** `what` is the command as the user types it. */
export function needsWsl(what: string): CommandError {
  return wrongUsage(
    `${what} does not work on Windows itself, but in WSL2: run wsl --install, and bramble in the terminal that this gives you`,
  );
}

export function refuseOnWindows({ words, family }: Pick<Command, 'words' | 'family'>): void {
  if (process.platform === 'win32' && FOR_UNIX.includes(family)) throw needsWsl(`bramble ${words.join(' ')}`);
}
