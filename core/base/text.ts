/** Turns the bytes of a user's input into text. All input is UTF-8. */

const UTF8 = new TextDecoder('utf-8', { fatal: true });

/**
 * Drops a byte order mark.
 *
 * @throws Error if the bytes are not valid UTF-8. The caller adds the name of the input.
 */
export function decodeText(bytes: Uint8Array): string {
  try {
    return UTF8.decode(bytes);
  } catch {
    throw new Error('not valid UTF-8; save it as UTF-8');
  }
}

/** Yields the lines of `text`, with any line ending. An array of millions of blank lines would not fit in memory. */
export function* linesOf(text: string): Generator<string, void, undefined> {
  let start = 0;
  for (const { 0: ending, index } of text.matchAll(/\r\n?|\n/g)) {
    yield text.slice(start, index);
    start = index + ending.length;
  }
  yield text.slice(start);
}
