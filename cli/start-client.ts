/**
 * Runs a client command, or the watcher of `lock NAME -- CMD`, without loading the whole command table. Scripts run
 * these commands in loops, and a watcher stays in memory while CMD runs.
 */

import process from 'node:process';
import { findCommand } from '../host/parsing/arguments.ts';
import type { Command } from '../host/parsing/command.ts';
import { linkToWrapper } from '../service-manager/job/wrapped-command.ts';
import { type Program, runProgram } from './program.ts';

const cluster = () => import('./commands/cluster.ts');
const records = () => import('./commands/records.ts');

/** The modules that define all commands with a given first word. These commands use neither the table nor the version. */
export const MODULES_BY_FIRST_WORD = new Map<string, readonly (() => Promise<object>)[]>([
  ['append', [() => import('./commands/append.ts')]],
  ['consume', [() => import('./commands/consume.ts')]],
  ['elect', [() => import('./commands/elect.ts')]],
  [
    'kv',
    [
      () => import('./commands/kv.ts'),
      () => import('./commands/kv-transfer.ts'),
      () => import('./commands/kv-writes.ts'),
    ],
  ],
  ['lease', [() => import('./commands/lease.ts')]],
  ['lock', [() => import('./commands/lock.ts')]],
  ['log', [() => import('./commands/log.ts')]],
  ['once', [() => import('./commands/once.ts')]],
  ['ping', [cluster]],
  ['read', [records]],
  ['service', [() => import('./commands/service.ts')]],
  ['status', [cluster]],
  ['tail', [records]],
  ['work', [() => import('./commands/work.ts')]],
  ['write', [() => import('./commands/writes.ts')]],
]);

/** Returns no command for a word that is not in MODULES_BY_FIRST_WORD. */
export async function loadCommands(firstWord: string): Promise<Command[]> {
  const modules = await Promise.all((MODULES_BY_FIRST_WORD.get(firstWord) ?? []).map((load) => load()));
  return modules
    .flatMap((module) => Object.values(module).flat())
    .filter((value: Partial<Command> | null): value is Command => value?.words?.[0] === firstWord);
}

/** Returns only if the command line needs the whole command table. */
export async function startClient(program: Pick<Program, 'argv' | 'entry' | 'checkout'>): Promise<void> {
  const argv = linkToWrapper(program.argv) === undefined ? program.argv : program.argv.slice(3);
  const flags = argv.includes('--') ? argv.slice(0, argv.indexOf('--')) : argv;
  // Validating a configuration file needs the whole command table, since it may have the keys of any client command.
  if (process.env.BRAMBLE_CONFIG || flags.some((flag) => /^--config(=|$)/.test(flag))) return;
  const commands = await loadCommands(argv[0] ?? '');
  if (findCommand(commands, argv) === null) return;
  await runProgram({ ...program, commands, version: '', commit: null });
}
