/**
 * The boundary between the process and `main`: collects the arguments, environment and streams, and exits with the
 * result.
 */

import process from 'node:process';
import { openStdin } from '../host/io/input.ts';
import { streamOutput } from '../host/io/output.ts';
import type { Command, Surroundings } from '../host/parsing/command.ts';
import { startFolder } from '../host/parsing/paths.ts';
import { endProcess } from '../host/process/end-process.ts';
import { linkToWrapper } from '../service-manager/job/wrapped-command.ts';
import { main } from './main.ts';

export interface Program {
  readonly argv: readonly string[];
  readonly commands: readonly Command[];
  readonly entry: string | null;
  readonly version: string;
  /** The commit that a single binary was built from; null in a checkout, where it is read from .git. */
  readonly commit: string | null;
  readonly checkout: string | null;
}

/** Never returns: flushes the output and exits with the command's exit code. */
export async function runProgram(program: Program): Promise<never> {
  // By default Node opens its debugger on this signal, which would give every local user this process's privileges.
  process.on('SIGUSR1', () => {});
  const environment = process.env;
  const link = linkToWrapper(program.argv);
  if (link === undefined && program.argv.includes('--'))
    await (await import('./start-wrapper.ts')).startWrapper(program);
  const output = streamOutput(process.stdout, process.stderr, environment);
  const surroundings: Surroundings = {
    environment,
    folder: startFolder(environment, program.checkout),
    output,
    stdin: openStdin,
    commands: program.commands,
    entry: program.entry,
    version: program.version,
    commit: program.commit,
    checkout: program.checkout,
    wrapper: link,
    describeStall: async (status) => (await import('../problems/stalls.ts')).describeStall(status),
  };
  const exit = await main(link === undefined ? program.argv : program.argv.slice(3), surroundings);
  return endProcess(exit);
}
