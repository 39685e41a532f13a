/** The groups in which help and the man page list the commands. */

import type { Command } from './command.ts';

/** Each group's title, and the first words of its commands. */
const GROUPS: Readonly<Record<string, readonly string[]>> = {
  'Set-up': ['init', 'invite', 'join', 'inventory'],
  Services: ['vip', 'failover', 'move', 'folder', 'check-health'],
  'Locks and jobs': ['lock', 'elect', 'once', 'lease', 'service'],
  Logs: ['append', 'read', 'tail', 'consume', 'work', 'log'],
  Keys: ['kv', 'write'],
  Cluster: [
    'status',
    'ping',
    'doctor',
    'members',
    'transfer-leader',
    'check-disks',
    'cluster-version',
    'backup',
    'auto-backup',
    'restore',
    'key',
  ],
  Daemons: ['server', 'agent', 'gateway'],
  Testing: ['lab', 'bench', 'chaos', 'fault', 'check', 'test-server'],
};

export interface CommandGroup {
  readonly title: string;
  readonly commands: readonly Command[];
}

/** Omits hidden commands and empty groups. Commands that no group names come last. */
export function groupCommands(commands: readonly Command[]): CommandGroup[] {
  const visible = commands.filter(({ hidden }) => hidden !== true);
  const groups = Object.entries(GROUPS).map(([title, firstWords]) => ({
    title,
    commands: firstWords.flatMap((word) => visible.filter(({ words }) => words[0] === word)),
  }));
  const others = visible.filter((command) => !groups.some((group) => group.commands.includes(command)));
  return [...groups, { title: 'Other', commands: others }].filter((group) => group.commands.length > 0);
}
