/** Reads all of stdin, up to a limit. */

import { createReadStream, fstatSync } from 'node:fs';
import process from 'node:process';
import type { Context } from '../parsing/command.ts';
import { wrongUsage } from '../process/exit.ts';

/**
 * Opens the process's stdin. If stdin is a folder (`< "$folder/$unset"`), Node would treat it as an empty input, and
 * bramble would store that. When the folder is read as a file, the read fails and says why.
 */
export function openStdin(): NodeJS.ReadableStream {
  return fstatSync(0).isDirectory() ? createReadStream('', { fd: 0 }) : process.stdin;
}

/**
 * Reads stdin, but at most one chunk more than `sizeMax` bytes. That is enough for the caller to see that it is too
 * much.
 *
 * @throws CommandError (wrong usage) if stdin cannot be read to its end, since a part of it is not what the user meant
 */
export async function readInput(
  { stdin, output }: Pick<Context, 'stdin' | 'output'>,
  sizeMax: number,
): Promise<Uint8Array> {
  const stream = stdin();
  if ('isTTY' in stream && stream.isTTY === true)
    output.message('Reading from the terminal; Ctrl-D ends it.');
  const parts: Buffer[] = [];
  let size = 0;
  try {
    for await (const part of stream) {
      parts.push(part as Buffer);
      size += (part as Buffer).length;
      if (size > sizeMax) break;
    }
  } catch (error) {
    throw wrongUsage(`Cannot read stdin: ${(error as Error).message}`);
  }
  return Buffer.concat(parts);
}
