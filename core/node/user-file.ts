/**
 * The reader of every file that users write: configurations, keys, tokens, certificates and inventories. Input that is
 * streamed (host/io/json-lines.ts) has the same rules, from base/text.ts and base/json.ts.
 *
 * Invalid UTF-8 and repeated fields are errors. A kind of file that a release opened despite a repeated field must still
 * open, so its caller passes `warn`. No error or warning quotes a value, and errors leave it to the caller to name the file.
 */

import { closeSync, openSync, readSync } from 'node:fs';
import { forEachField, JsonShapeError, parseJson } from '../base/json.ts';
import { USER_FILE_BYTES_MAX } from '../base/limits.ts';
import { decodeText, linesOf } from '../base/text.ts';

export type Warn = (warning: string) => void;

const CHUNK_BYTES = 65_536;
const REPEAT_WARNINGS_MAX = 10;

/** Reads in chunks, since a pipe or a device has no size to check in advance. */
export function readUserBytes(path: string): Buffer {
  const file = openSync(path, 'r');
  try {
    const chunks: Buffer[] = [];
    for (let sizeBytes = 0; sizeBytes <= USER_FILE_BYTES_MAX;) {
      const chunk = Buffer.allocUnsafe(CHUNK_BYTES);
      const count = readSync(file, chunk);
      if (count === 0) return Buffer.concat(chunks);
      chunks.push(Buffer.from(chunk.subarray(0, count)));
      sizeBytes += count;
    }
    throw new Error(`it is larger than ${USER_FILE_BYTES_MAX / 1_048_576} MiB`);
  } finally {
    closeSync(file);
  }
}

export function readUserText(path: string): string {
  return decodeText(readUserBytes(path));
}

/** Pass `bytes` if the file has already been read. */
export function readUserJson(path: string, warn?: Warn, bytes: Uint8Array = readUserBytes(path)): unknown {
  const text = decodeText(bytes);
  const located = ({ index, message }: JsonShapeError): string =>
    `line ${linesOf(text.slice(0, index)).reduce((count) => count + 1, 0)}: ${message}`;
  let repeats = 0;
  const onRepeat = (error: JsonShapeError): void => {
    if (++repeats <= REPEAT_WARNINGS_MAX) warn?.(`${path}: ${located(error)}, and only the last one counts`);
  };
  try {
    return parseJson(text, warn && onRepeat);
  } catch (error) {
    throw error instanceof JsonShapeError ? new Error(located(error)) : error;
  }
}

/**
 * Sets a field of the JSON object in `bytes`, which `readUserJson` has accepted, and returns the new content.
 * All other fields stay as they were written, even if they are repeated.
 *
 * A value replaces the last occurrence, which is the one that counts. `undefined` removes all of them, since an earlier
 * one would otherwise take effect.
 */
export function withJsonField(bytes: Buffer, name: string, value: unknown): Buffer {
  const text = decodeText(bytes);
  const starts: { readonly index: number; readonly isMatch: boolean }[] = [];
  forEachField(text, ({ literal, index, depth }) => {
    if (depth === 1) starts.push({ index, isMatch: JSON.parse(literal) === name });
  });
  let fields = starts.map(({ index }, at) =>
    text
      .slice(index, starts[at + 1]?.index ?? text.lastIndexOf('}'))
      .trimEnd()
      .replace(/,$/, ''),
  );
  const newline = text.includes('\r\n') ? '\r\n' : '\n';
  const indent = /\n([ \t]+)"/.exec(text)?.[1] ?? '  ';
  if (value === undefined) fields = fields.filter((_, at) => !starts[at]?.isMatch);
  else {
    const field = `${JSON.stringify(name)}: ${JSON.stringify(value, null, indent)}`;
    const at = starts.findLastIndex(({ isMatch }) => isMatch);
    fields[at < 0 ? fields.length : at] = field.replaceAll('\n', newline + indent);
  }
  const body = fields.map((field) => newline + indent + field).join(',');
  return Buffer.from(`{${body}${body && newline}}${newline}`);
}
