/** The line formats of `kv import` and `append --from-json`. */

import { quoteExcerpt } from '../../core/base/excerpt.ts';
import { KEY_TTL_MAX_MS, RECORD_BYTES_MAX, RECORD_BYTES_MIN } from '../../core/base/limits.ts';
import { checkKey, checkTtl, checkValue } from '../../core/client/options/arguments.ts';
import type { NewRecord } from '../../core/index.ts';
import type { JsonLines } from '../../host/io/json-lines.ts';
import { parseJsonTime } from './dates.ts';
import type { KeyWrite } from './key-writer.ts';

/** Accepts `revision`, so that the lines of `kv list --json` and `kv watch --json` can be imported. */
export function keyLineFormat(source: string): JsonLines<KeyWrite> {
  return {
    source,
    fields: ['key', 'value', 'ttlMs', 'revision'],
    parse(object) {
      const key = stringField(object, 'key');
      checkKey(key, 'invalid "key"');
      const ttlMs = object.ttlMs as number | undefined;
      if (object.value === null) {
        if (ttlMs !== undefined) throw new Error('a deletion cannot have "ttlMs"');
        return { delete: key };
      }
      const value = stringField(object, 'value');
      checkValue(value, 'invalid "value"');
      if (ttlMs === undefined) return { put: key, value };
      checkTtl(ttlMs, 'invalid "ttlMs"', KEY_TTL_MAX_MS);
      return { put: key, value, ttlMs };
    },
  };
}

/** The lines of `read --json`. `log` and `offset` describe the record's origin. */
export const RECORD_LINE_FORMAT: JsonLines<NewRecord> = {
  source: 'stdin',
  fields: ['data', 'encoding', 'log', 'offset', 'time'],
  parse(object) {
    const { encoding = 'utf8' } = object;
    if (encoding !== 'base64' && encoding !== 'utf8')
      throw new Error(`"encoding" must be "base64" or "utf8", not ${quoteExcerpt(encoding)}`);
    const text = stringField(object, 'data');
    const data = Buffer.from(text, encoding);
    // Buffer.from skips invalid base64 and replaces lone surrogates.
    if (data.toString(encoding) !== text)
      throw new Error(`"data" is not valid ${encoding === 'base64' ? 'padded base64' : 'Unicode'}`);
    if (data.length < RECORD_BYTES_MIN || data.length > RECORD_BYTES_MAX)
      throw new Error(`"data" has ${data.length} bytes; a record is 1 byte to 1 MiB`);
    return { data, time: (object.time ?? null) === null ? null : parseJsonTime(object.time) };
  },
};

function stringField(object: Readonly<Record<string, unknown>>, name: string): string {
  const value = object[name];
  if (typeof value === 'string') return value;
  if (value === undefined) throw new Error(`"${name}" is missing`);
  throw new Error(`"${name}" must be a string in quotes, not ${quoteExcerpt(value)}`);
}
