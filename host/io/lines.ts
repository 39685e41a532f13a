/** Splits stdin into lines as they arrive. */

import { wrongUsage } from '../process/exit.ts';

const NEWLINE = 0x0a;

/**
 * Yields each line, including its newline, as soon as it is complete. The last line may lack a newline.
 *
 * @throws CommandError (usage error) if a line exceeds `bytesMax` bytes, or stdin cannot be read to the end
 */
export async function* splitLines(
  stream: NodeJS.ReadableStream,
  bytesMax: number,
): AsyncGenerator<Uint8Array, void, undefined> {
  let parts: Buffer[] = [];
  let size = 0;
  let lineNumber = 1;
  const add = (part: Buffer): void => {
    size += part.length;
    if (size > bytesMax) throw wrongUsage(`Line ${lineNumber} of stdin has more than ${bytesMax} bytes`);
    parts.push(part);
  };
  for await (const chunk of readChunks(stream)) {
    let from = 0;
    for (let newline = chunk.indexOf(NEWLINE); newline >= 0; newline = chunk.indexOf(NEWLINE, from)) {
      add(chunk.subarray(from, newline + 1));
      yield Buffer.concat(parts);
      parts = [];
      size = 0;
      lineNumber += 1;
      from = newline + 1;
    }
    if (from < chunk.length) add(chunk.subarray(from));
  }
  if (size > 0) yield Buffer.concat(parts);
}

/** Yields the chunks of an input, and reports a read error as a usage error. */
export async function* readChunks(
  stream: NodeJS.ReadableStream,
  source = 'stdin',
): AsyncGenerator<Buffer, void, undefined> {
  try {
    for await (const chunk of stream) yield chunk as Buffer;
  } catch (error) {
    throw wrongUsage(`Cannot read ${source}: ${(error as Error).message}`);
  }
}
