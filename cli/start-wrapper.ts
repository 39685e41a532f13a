/**
 * Turns this process into the wrapper if the command line is `lock NAME -- CMD`. CMD cannot start until both the wrapper
 * and its watcher have, so the program calls this before it loads anything else.
 */

import process from 'node:process';
import { streamOutput } from '../host/io/output.ts';
import { startFolder } from '../host/parsing/paths.ts';
import { endProcess } from '../host/process/end-process.ts';
import { inheritedDescriptors } from '../service-manager/job/inherited.ts';
import { commandToWrap } from '../service-manager/job/wrapped-command.ts';
import { Wrapper } from '../service-manager/job/wrapper.ts';
import { CONSUME, CONSUME_DELETE, CONSUME_LIST, CONSUME_SEEK } from './commands/consume.ts';
import { ELECT } from './commands/elect.ts';
import { LOCK, LOCK_LIST, LOCK_RELEASE } from './commands/lock.ts';
import { ONCE, ONCE_DELETE, ONCE_LIST } from './commands/once.ts';
import { SERVICE_REGISTER } from './commands/service.ts';
import { VIP } from './commands/vip.ts';
import { WORK_COMMANDS } from './commands/work.ts';

/** The commands that need a wrapper, and the subcommands that could be mistaken for them. */
export const WRAPPER_COMMANDS = [
  LOCK,
  LOCK_LIST,
  LOCK_RELEASE,
  ELECT,
  ONCE,
  ONCE_LIST,
  ONCE_DELETE,
  CONSUME,
  CONSUME_LIST,
  CONSUME_SEEK,
  CONSUME_DELETE,
  ...WORK_COMMANDS,
  SERVICE_REGISTER,
  // `vip enable ADDRESS -- CMD` only saves CMD. It gets no wrapper, because it is no valid command line of `vip`.
  VIP,
];

/** Returns only if the command line needs no wrapper. See `Program` for the fields of `program`. */
export async function startWrapper(program: {
  readonly argv: readonly string[];
  readonly entry: string | null;
  readonly checkout: string | null;
}): Promise<void> {
  const { argv, entry, checkout } = program;
  const command = commandToWrap(WRAPPER_COMMANDS, argv);
  if (command === null) return;
  const environment = process.env;
  // This must precede the first output, which makes Node reopen the terminal under another descriptor.
  const descriptors = inheritedDescriptors(environment);
  const output = streamOutput(process.stdout, process.stderr, environment);
  const folder = startFolder(environment, checkout);
  const wrapper = new Wrapper({ output, folder, entry, argv, command, descriptors });
  const exit = await wrapper.run();
  await endProcess(exit, () => wrapper.close(exit));
}
