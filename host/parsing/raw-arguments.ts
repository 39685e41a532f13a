/**
 * Recovers the raw bytes of an argument. Node decodes the command line as UTF-8 and silently replaces invalid bytes
 * with U+FFFD, so bramble would store, or pass to CMD, different bytes than the user gave. Linux exposes the original
 * bytes; other systems fall back to Node's string.
 */

import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';

const REPLACEMENT = '\uFFFD';

/** Returns the raw bytes of the argument that Node decoded as `text`. */
export function rawArgumentBytes(text: string, readCommandLine = () => commandLine('self')): Uint8Array {
  const encoded = Buffer.from(text, 'utf8');
  if (!text.includes(REPLACEMENT)) return encoded;
  const line = Buffer.from(readCommandLine());
  for (let start = 0, end = line.indexOf(0); end >= 0; start = end + 1, end = line.indexOf(0, start)) {
    const argument = line.subarray(start, end);
    if (!isUtf8(argument) && argument.toString('utf8') === text) return argument;
  }
  return encoded;
}

/** Whether the argument was valid UTF-8, so that `text` represents it exactly. */
export function isUtf8Argument(text: string, pid: number | 'self' = 'self'): boolean {
  return isUtf8(rawArgumentBytes(text, () => commandLine(pid)));
}

/** Returns all arguments, each terminated by a NUL byte. Empty if the system does not expose them. */
function commandLine(pid: number | 'self'): Uint8Array {
  try {
    return readFileSync(`/proc/${pid}/cmdline`);
  } catch {
    return new Uint8Array();
  }
}
