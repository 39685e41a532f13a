/** Derives a recognizable program name from the command line. */

import { basename, dirname } from 'node:path';
import process from 'node:process';

/** Programs that run the file in their first argument. */
const INTERPRETER = /^(?:(?:ba|da|k|z)?sh|node|deno|bun|perl|php|ruby|python[\d.]*)(?:\.exe)?$/i;
/** Generic entry files, for which the folder's name is used instead. */
const GENERIC_ENTRY_FILE = /^(?:index|main|__main__)\.\w+$/;

/** Returns the display name for a command line. For example, `['python3', 'train.py', '--fast']` gives `train.py`. */
export function programName(argv: readonly string[]): string {
  const [program = '', file = ''] = argv;
  const executable = basename(program);
  // With an option such as `-c`, the interpreter does not run a named file.
  if (!INTERPRETER.test(executable) || file === '' || file.startsWith('-')) return executable;
  const name = basename(file);
  const folder = basename(dirname(file));
  return GENERIC_ENTRY_FILE.test(name) && folder !== '' && folder !== '.' ? folder : name;
}

export const ownProgramName = (): string => programName(process.argv);
