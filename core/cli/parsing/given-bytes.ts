/**
 * Finds the exact bytes of an argument. Node reads the command line as UTF-8, and silently puts U+FFFD in the place of
 * bytes that are not UTF-8. bramble would then store other bytes than the user gave, or hand them to CMD. Linux keeps
 * the original bytes. On other systems, Node's text has to do.
 */

import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';

const REPLACEMENT = '\uFFFD';

/** Returns the bytes that the user gave for the argument that Node gives as `text`. */
export function givenBytes(text: string, readCommandLine = () => commandLine('self')): Uint8Array {
  const asText = Buffer.from(text, 'utf8');
  if (!text.includes(REPLACEMENT)) return asText;
  const line = Buffer.from(readCommandLine());
  for (let start = 0, end = line.indexOf(0); end >= 0; start = end + 1, end = line.indexOf(0, start)) {
    const argument = line.subarray(start, end);
    if (!isUtf8(argument) && argument.toString('utf8') === text) return argument;
  }
  return asText;
}

/** Whether the process was given exactly `text`, so that Node has replaced nothing in it. */
export function isGivenAsText(text: string, pid: number | 'self' = 'self'): boolean {
  return isUtf8(givenBytes(text, () => commandLine(pid)));
}

/** Returns all arguments, each followed by a zero byte. Empty if the system does not give them. */
function commandLine(pid: number | 'self'): Uint8Array {
  try {
    return readFileSync(`/proc/${pid}/cmdline`);
  } catch {
    return new Uint8Array();
  }
}
