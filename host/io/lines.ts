/** Splits stdin into lines as they arrive. */

import { wrongUsage } from '../process/exit.ts';

const NEWLINE = 0x0a;
const SHORT_LINE_BYTES_MAX = 65_536;

/** A stream without an encoding, or another source of Buffers. */
export type ByteInput = AsyncIterable<Buffer | string>;

export interface Line<T> {
  /** Starts at 1. */
  readonly number: number;
  readonly item: T;
}

/**
 * Yields the lines that each chunk completes, including their newlines. The last line may lack one.
 *
 * @throws CommandError (usage error) if a line exceeds `bytesMax` bytes, after yielding all lines before it, or if stdin
 * cannot be read to the end
 */
export async function* splitLines(
  stream: ByteInput,
  bytesMax: number,
): AsyncGenerator<Line<Uint8Array>[], void, undefined> {
  let parts: Uint8Array[] = [];
  let size = 0;
  let number = 1;
  for await (const chunk of readChunks(stream)) {
    const lines: Line<Uint8Array>[] = [];
    // A Buffer's own subarray is several times slower.
    const bytes = new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length);
    for (let from = 0; from < chunk.length && size <= bytesMax;) {
      const newline = chunk.indexOf(NEWLINE, from);
      const part = bytes.subarray(from, newline < 0 ? chunk.length : newline + 1);
      from += part.length;
      size += part.length;
      parts.push(part);
      if (newline < 0 || size > bytesMax) continue;
      lines.push({ number: number++, item: parts.length === 1 ? part : Buffer.concat(parts) });
      [parts, size] = [[], 0];
    }
    yield lines;
    if (size > bytesMax) throw wrongUsage(`Line ${number} of stdin has more than ${bytesMax} bytes`);
  }
  if (size > 0) yield [{ number, item: Buffer.concat(parts) }];
}

/** Yields the chunks of an input, and reports a read error as a usage error. */
export async function* readChunks(
  stream: ByteInput,
  source = 'stdin',
): AsyncGenerator<Buffer, void, undefined> {
  try {
    for await (const chunk of stream) yield chunk as Buffer;
  } catch (error) {
    throw wrongUsage(`Cannot read ${source}: ${(error as Error).message}`);
  }
}

/** Yields the lines of a dialogue, such as the response to a prompt, without surrounding whitespace. Throws at a long one. */
export async function* readShortLines(stream: ByteInput): AsyncGenerator<string, void, undefined> {
  const decoder = new TextDecoder();
  for await (const lines of splitLines(stream, SHORT_LINE_BYTES_MAX))
    for (const { item } of lines) yield decoder.decode(item).trim();
}
