/** Rejects commands that do not work on native Windows, and points the user to WSL2. */

import process from 'node:process';
import type { Command, Family } from '../parsing/command.ts';
import { type CommandError, wrongUsage } from './exit.ts';

/** These commands need directory fsync, signals and kernel file locks. */
const UNIX_ONLY_FAMILIES: readonly Family[] = ['server', 'agent', 'gateway', 'lab'];
/** These need directory fsync, and a file's mode and owner. */
const UNIX_ONLY_COMMANDS: readonly string[] = [
  'auto-backup run',
  'folder init',
  'folder history',
  'folder export',
  'folder restore',
];

/** `commandLine` is the command as the user types it. */
export function needsWsl(commandLine: string): CommandError {
  return wrongUsage(
    `${commandLine} does not work on native Windows; use WSL2: run wsl --install, then run bramble in the WSL terminal`,
  );
}

export function refuseOnWindows({ words, family }: Pick<Command, 'words' | 'family'>): void {
  const name = words.join(' ');
  const isUnixOnly = UNIX_ONLY_FAMILIES.includes(family) || UNIX_ONLY_COMMANDS.includes(name);
  if (process.platform === 'win32' && isUnixOnly) throw needsWsl(`bramble ${name}`);
}
