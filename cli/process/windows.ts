/** Rejects commands that do not work on native Windows, and points the user to WSL2. */

import process from 'node:process';
import type { Command, Family } from '../parsing/command.ts';
import { type CommandError, wrongUsage } from './exit.ts';

/** These commands need directory fsync, signals and kernel file locks. */
const UNIX_ONLY_FAMILIES: readonly Family[] = ['server', 'agent', 'gateway', 'lab'];

/** `commandLine` is the command as the user types it. */
export function needsWsl(commandLine: string): CommandError {
  return wrongUsage(
    `${commandLine} does not work on native Windows; use WSL2: run wsl --install, then run bramble in the WSL terminal`,
  );
}

export function refuseOnWindows({ words, family }: Pick<Command, 'words' | 'family'>): void {
  if (process.platform === 'win32' && UNIX_ONLY_FAMILIES.includes(family))
    throw needsWsl(`bramble ${words.join(' ')}`);
}
