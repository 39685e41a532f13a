/** Reads all of stdin, up to a limit. */

import { createReadStream, fstatSync } from 'node:fs';
import process from 'node:process';
import type { Context } from '../parsing/command.ts';
import { wrongUsage } from '../process/exit.ts';

/**
 * Opens stdin. If it is a directory (`< "$folder/$unset"`), Node would treat it as empty input, and bramble would store
 * that. Reading it as a file fails with a clear error instead.
 */
export function openStdin(): NodeJS.ReadableStream {
  return fstatSync(0).isDirectory() ? createReadStream('', { fd: 0 }) : process.stdin;
}

/** Opens stdin, and tells a user at a terminal that the command is waiting for input. */
export function interactiveStdin({
  stdin,
  output,
}: Pick<Context, 'stdin' | 'output'>): NodeJS.ReadableStream {
  const stream = stdin();
  if ('isTTY' in stream && stream.isTTY === true)
    output.message('Reading from the terminal; press Ctrl-D to finish.');
  return stream;
}

/**
 * Reads stdin, stopping at the first chunk that exceeds `bytesMax` bytes so that the caller can detect oversized input.
 *
 * @throws CommandError (usage error) if stdin cannot be read to the end
 */
export async function readInput(
  context: Pick<Context, 'stdin' | 'output'>,
  bytesMax: number,
  subject = 'stdin',
): Promise<Uint8Array> {
  const stream = interactiveStdin(context);
  const parts: Buffer[] = [];
  let size = 0;
  try {
    for await (const part of stream) {
      parts.push(part as Buffer);
      size += (part as Buffer).length;
      if (size > bytesMax) break;
    }
  } catch (error) {
    throw wrongUsage(`Cannot read ${subject}: ${(error as Error).message}`);
  }
  return Buffer.concat(parts);
}
