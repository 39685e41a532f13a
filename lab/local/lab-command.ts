/**
 * The command that restarts this lab. The lab passes it to its agents, so that the console can show it after the lab
 * has stopped.
 */

import process from 'node:process';
import { LAB_VARIABLE } from '../../agent/lab-variable.ts';
import { shellWord } from '../../host/parsing/paths.ts';

/** `argv` are the program's arguments. `script` is the npm script that was run, if any. */
export function restartCommand(argv: readonly string[], script: string | undefined): string {
  const [lab = 'lab', ...rest] = argv.map(shellWord);
  if (script === 'lab') return ['npm run lab', ...(rest.length > 0 ? ['--', ...rest] : [])].join(' ');
  const program = script === 'bramble' ? 'npm run -s bramble --' : 'bramble';
  return [program, lab, ...rest].join(' ');
}

/** The environment for the lab's agents. */
export function labVariable(): Readonly<Record<string, string>> {
  return { [LAB_VARIABLE]: restartCommand(process.argv.slice(2), process.env.npm_lifecycle_event) };
}
