/**
 * Detects that nohup started this process, in which case CMD must ignore SIGHUP. Node resets all signal dispositions
 * before this code runs, so only two traces remain: the shell sets `_` to the program that it starts, and GNU nohup
 * replaces a terminal on stdin with a write-only /dev/null.
 */

import { readFileSync } from 'node:fs';
import { basename } from 'node:path';

const ACCESS_MODE_MASK = 0o3;
const WRITE_ONLY = 0o1;

export function isUnderNohup(environment: Readonly<Record<string, string | undefined>>): boolean {
  if (basename(environment._ ?? '') === 'nohup') return true;
  try {
    const flags = /^flags:\s*([0-7]+)/m.exec(readFileSync('/proc/self/fdinfo/0', 'utf8'))?.[1] ?? '0';
    return (Number.parseInt(flags, 8) & ACCESS_MODE_MASK) === WRITE_ONLY;
  } catch {
    return false;
  }
}
