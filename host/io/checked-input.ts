/** Validates a regular file on stdin before a command acts on its first line, since a usage error promises no effect. */

import { createReadStream, fstatSync, readSync } from 'node:fs';
import { Readable } from 'node:stream';

const CHUNK_BYTES = 65_536;
/** A file up to this size is kept instead of read again. That includes those in /proc and /sys, whose size is untrue. */
export const KEPT_BYTES_MAX = 4 * 1_048_576;

export function isRegularFile(input: NodeJS.ReadableStream): input is NodeJS.ReadableStream & { fd: number } {
  return 'fd' in input && typeof input.fd === 'number' && fstatSync(input.fd).isFile();
}

/**
 * Passes all of a regular file through `parse`, and returns a stream of the same bytes. Any other input, such as a pipe,
 * is returned unread.
 */
export async function checkedInput(
  input: NodeJS.ReadableStream,
  parse: (stream: NodeJS.ReadableStream) => AsyncIterable<unknown>,
): Promise<NodeJS.ReadableStream> {
  if (!isRegularFile(input)) return input;
  const { fd } = input;
  const kept: Buffer[] = [];
  let readBytes = 0;
  let sizeBytes = 0;

  function* readFirst(): Generator<Buffer, void, undefined> {
    for (;;) {
      sizeBytes = fstatSync(fd).size;
      const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
      const chunk = buffer.subarray(0, readSync(fd, buffer));
      if (chunk.length === 0) return;
      readBytes += chunk.length;
      if (readBytes <= KEPT_BYTES_MAX) kept.push(chunk);
      yield chunk;
    }
  }

  async function* readAgain(): AsyncGenerator<Buffer | string, void, undefined> {
    // A script may have read a header first. Node cannot report a file's position, so the start follows from the end.
    const range = { start: sizeBytes - readBytes, end: sizeBytes - 1 };
    yield* readBytes <= KEPT_BYTES_MAX
      ? kept
      : createReadStream('', { fd, ...range, autoClose: false }).iterator({ destroyOnReturn: false });
    // The file may have grown since.
    yield* input;
  }

  for await (const _item of parse(Readable.from(readFirst())));
  return Readable.from(readAgain());
}
