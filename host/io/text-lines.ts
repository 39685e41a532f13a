/** Streams a list in UTF-8, with any line ending. */

import { isUtf8 } from 'node:buffer';
import { wrongUsage } from '../process/exit.ts';
import { splitRawLines } from './json-lines.ts';
import { type ByteInput, type Line, readChunks } from './lines.ts';

/** Printable ASCII that is not blank needs no further check. */
const PLAIN_LINE = /^[!-~][\t -~]*$/;

/**
 * Yields the lines that each chunk completes and that are not blank, in UTF-8 and with one newline each. Their spaces
 * stay, since a file's name may have them. With `isCheck`, the caller appends nothing.
 *
 * @throws CommandError (usage error) at the first line that is not text, or exceeds `bytesMax`
 */
export async function* readTextLines(
  stream: ByteInput,
  bytesMax: number,
  { isCheck = false } = {},
): AsyncGenerator<Line<Uint8Array>[], void, undefined> {
  let number = 0;
  const invalid = (problem: string): Error => {
    const effect = isCheck || number === 1 ? '' : '. The lines before it were appended';
    return wrongUsage(`Line ${number} of stdin ${problem}${effect}`);
  };
  for await (const rawLines of splitRawLines(readChunks(stream))) {
    const lines: Line<Uint8Array>[] = [];
    for (const rawLine of rawLines) {
      number += 1;
      const isPlain = PLAIN_LINE.test(rawLine);
      // Concatenated files may have a byte order mark on any line.
      const item = Buffer.from(
        `${isPlain ? rawLine : rawLine.replace(/^(?:\xef\xbb\xbf)+/, '')}\n`,
        'latin1',
      );
      const problem =
        item.length > bytesMax ? `has more than ${bytesMax} bytes` : isPlain ? null : problemOf(item);
      if (problem !== null) {
        yield lines;
        throw invalid(problem);
      }
      if (isPlain || item.toString().trim() !== '') lines.push({ number, item });
    }
    yield lines;
  }
}

function problemOf(line: Buffer): string | null {
  if (!isUtf8(line)) return 'is not valid UTF-8; save the file as UTF-8';
  return line.includes(0) ? 'has a NUL byte, so it is not text; save the file as UTF-8' : null;
}
