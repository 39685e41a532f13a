/** Recognizes the command lines of a wrapper (such as `lock NAME -- CMD`) and of its watcher. */

import process from 'node:process';
import { findCommand, moveFlagsAfterCommand, parseArguments } from '../../host/parsing/arguments.ts';
import type { Command, WrapperLink } from '../../host/parsing/command.ts';
import { WATCHER_ARGUMENT } from './watch-protocol.ts';

/**
 * Returns the CMD of a command line. Null if there is none or the command line is invalid, so that no wrapper is
 * needed.
 */
export function commandToWrap(
  commands: readonly Command[],
  argv: readonly string[],
): readonly string[] | null {
  const words = findCommand(commands, argv) === null ? moveFlagsAfterCommand(commands, argv) : argv;
  const command = findCommand(commands, words);
  // On Windows, the command itself refuses a CMD.
  if (command?.child === undefined || process.platform === 'win32') return null;
  try {
    const { help, child } = parseArguments(command, words.slice(command.words.length));
    return help ? null : child;
  } catch {
    // `main` parses the command line again and reports the error.
    return null;
  }
}

export function linkToWrapper(argv: readonly string[]): WrapperLink | undefined {
  const [word, descriptor, jobId] = argv;
  return word === WATCHER_ARGUMENT ? { descriptor: Number(descriptor), jobId: jobId as string } : undefined;
}
