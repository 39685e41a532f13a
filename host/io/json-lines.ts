/**
 * Streams JSON Lines in UTF-8, with any line ending.
 * Blank lines and whitespace around a line are ignored. Memory is bounded by the longest line.
 */

import { quoteExcerpt } from '../../core/base/excerpt.ts';
import { parseJson } from '../../core/base/json.ts';
import { RECORD_BYTES_MAX } from '../../core/base/limits.ts';
import { decodeText } from '../../core/base/text.ts';
import { wrongUsage } from '../process/exit.ts';
import { type ByteInput, type Line, readChunks } from './lines.ts';

/** Allows for JSON escapes, which take up to six bytes per character. */
export const JSON_LINE_BYTES_MAX = 8 * RECORD_BYTES_MAX;

export interface JsonLines<T> {
  /** Names the input in errors. */
  readonly source: string;
  readonly fields: readonly string[];
  /** Converts a line's object. Throws an Error that states the problem. */
  parse(object: Readonly<Record<string, unknown>>): T;
}

/**
 * Yields the lines that arrived together, so that the caller can batch them without waiting for more input.
 *
 * @throws CommandError (usage error) at the first invalid line, after yielding all lines before it
 */
export async function* readJsonLines<T>(
  stream: ByteInput,
  format: JsonLines<T>,
): AsyncGenerator<Line<T>[], void, undefined> {
  let number = 0;
  for await (const rawLines of splitRawLines(readChunks(stream, format.source))) {
    const lines: Line<T>[] = [];
    try {
      for (const rawLine of rawLines) {
        number += 1;
        const text = decodeLine(rawLine);
        if (text !== '') lines.push({ number, item: format.parse(parseFields(text, format.fields)) });
      }
    } catch (error) {
      yield lines;
      throw wrongUsage(`${format.source}, line ${number}: ${(error as Error).message}`);
    }
    yield lines;
  }
}

/** @throws Error if the trimmed line is not one JSON object */
export function parseObjectLine(line: string): Record<string, unknown> {
  if (line.startsWith('{') && line.endsWith('}')) return parseJson(line) as Record<string, unknown>;
  const advice = line.startsWith('[')
    ? 'convert an array to lines with jq -c ".[]"'
    : 'each object must be on exactly one line';
  throw new Error(`expected a JSON object (${advice})`);
}

function parseFields(line: string, fields: readonly string[]): Record<string, unknown> {
  const object = parseObjectLine(line);
  const unknownField = Object.keys(object).find((name) => !fields.includes(name));
  if (unknownField === undefined) return object;
  throw new Error(`unknown field ${quoteExcerpt(unknownField)}; valid fields are ${fields.join(', ')}`);
}

function decodeLine(rawLine: string): string {
  if (rawLine.length > JSON_LINE_BYTES_MAX) throw new Error(`longer than ${JSON_LINE_BYTES_MAX} bytes`);
  return decodeText(Buffer.from(rawLine, 'latin1')).trim();
}

/** Yields the lines that each chunk completes, with one character per byte. Stops after an overlong line. */
export async function* splitRawLines(
  chunks: AsyncIterable<Buffer>,
): AsyncGenerator<string[], void, undefined> {
  let partialLine = '';
  let followsCarriageReturn = false;
  for await (const chunk of chunks) {
    if (chunk.length === 0) continue;
    const lines = chunk
      .toString('latin1', followsCarriageReturn && chunk[0] === 0x0a ? 1 : 0)
      .split(/\r\n?|\n/);
    followsCarriageReturn = chunk.at(-1) === 0x0d;
    lines[0] = partialLine + lines[0];
    partialLine = lines.pop() as string;
    yield lines;
    if (partialLine.length > JSON_LINE_BYTES_MAX) break;
  }
  yield [partialLine];
}
