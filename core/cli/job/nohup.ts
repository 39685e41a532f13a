/**
 * Tells whether nohup started this process, since CMD then has to ignore SIGHUP. Node gives every signal its usual
 * effect back before this code runs, so only two traces are left. A shell puts the name of the program that it starts
 * into the variable `_`. And if the input is a terminal, GNU's nohup replaces it by a /dev/null that cannot be read.
 */

import { readFileSync } from 'node:fs';
import { basename } from 'node:path';

const ACCESS_MODES = 0o3;
const WRITE_ONLY = 0o1;

export function isUnderNohup(environment: Readonly<Record<string, string | undefined>>): boolean {
  if (basename(environment._ ?? '') === 'nohup') return true;
  try {
    const flags = /^flags:\s*([0-7]+)/m.exec(readFileSync('/proc/self/fdinfo/0', 'utf8'))?.[1] ?? '0';
    return (Number.parseInt(flags, 8) & ACCESS_MODES) === WRITE_ONLY;
  } catch {
    return false;
  }
}
