/** Streams a list as editors and shells save it, with the encodings and line endings that json-lines.ts accepts. */

import { isUtf8 } from 'node:buffer';
import { wrongUsage } from '../process/exit.ts';
import { asUtf8, type Line, splitRawLines } from './json-lines.ts';
import { readChunks } from './lines.ts';

/**
 * Yields each line that is not blank, in UTF-8 and with one newline. Its spaces stay, since a file's name may have them.
 * With `isCheck`, the caller appends nothing.
 *
 * @throws CommandError (usage error) at the first line that is not text, or exceeds `bytesMax`
 */
export async function* readTextLines(
  stream: NodeJS.ReadableStream,
  bytesMax: number,
  { isCheck = false } = {},
): AsyncGenerator<Line<Uint8Array>, void, undefined> {
  let number = 0;
  const invalid = (problem: string): Error => {
    const effect = isCheck || number === 1 ? '' : '. The lines before it were appended';
    return wrongUsage(`Line ${number} of stdin ${problem}${effect}`);
  };
  for await (const rawLines of splitRawLines(asUtf8(readChunks(stream), 'stdin'))) {
    for (const rawLine of rawLines) {
      number += 1;
      // Concatenated files may have a byte order mark on any line.
      const item = Buffer.from(`${rawLine.replace(/^(?:\xef\xbb\xbf)+/, '')}\n`, 'latin1');
      if (item.length > bytesMax) throw invalid(`has more than ${bytesMax} bytes`);
      if (item.includes(0))
        throw invalid('has a NUL byte, as UTF-16 without a byte order mark does; save the file as UTF-8');
      if (!isUtf8(item)) throw invalid('is not valid UTF-8; save the file as UTF-8');
      if (item.toString().trim() !== '') yield { number, item };
    }
  }
}
