/**
 * Runs the watcher process of `lock NAME -- CMD` without loading the rest of the program, which would stay in memory
 * while CMD runs.
 */

import process from 'node:process';
import { type Program, runProgram } from './program.ts';
import { WRAPPER_COMMANDS } from './start-wrapper.ts';

/** Returns only if the watcher needs the whole command table. */
export async function startWatcher(program: Pick<Program, 'argv' | 'entry' | 'checkout'>): Promise<void> {
  const flags = program.argv.slice(0, program.argv.indexOf('--'));
  // Validating a configuration file needs the whole command table, since it may have the keys of any client command.
  if (process.env.BRAMBLE_CONFIG || flags.some((flag) => /^--config(=|$)/.test(flag))) return;
  await runProgram({ ...program, commands: WRAPPER_COMMANDS, version: '', commit: null });
}
