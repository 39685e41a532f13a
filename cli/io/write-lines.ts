/** Parses the input of `bramble write`: one JSON object per line. The client validates the values. */

import { RECORD_BYTES_MAX } from '../../core/base/limits.ts';
import { VERBS, WRITE_FIELDS } from '../../core/client/options/schemas.ts';
import type { Write } from '../../core/index.ts';
import { wrongUsage } from '../process/exit.ts';
import { parseObjectLine } from './json-lines.ts';
import { decodeText } from './text.ts';
import { withoutUnsetFields } from './unset-fields.ts';

/** Allows for JSON escapes, which take up to six bytes per character. */
export const WRITE_LINES_BYTES_MAX = 8 * RECORD_BYTES_MAX;

/** @throws CommandError (usage error) that names the line and the field */
export function parseWrites(bytes: Uint8Array, isLegacy = false): Write[] {
  if (bytes.length > WRITE_LINES_BYTES_MAX)
    throw wrongUsage(`bramble write: stdin has more than ${WRITE_LINES_BYTES_MAX} bytes`);
  const writes: Write[] = [];
  let location = '';
  try {
    for (const [index, line] of decodeText(bytes)
      .split(/\r\n?|\n/)
      .entries()) {
      location = `line ${index + 1}: `;
      if (line.trim() !== '') writes.push(parseWrite(line.trim(), isLegacy));
    }
  } catch (error) {
    throw wrongUsage(`bramble write: stdin, ${location}${(error as Error).message}`);
  }
  return writes;
}

function parseWrite(line: string, isLegacy: boolean): Write {
  const write = withoutUnsetFields(parseObjectLine(line), isLegacy);
  const names = Object.keys(write);
  const verbs = VERBS.filter((verb) => names.includes(verb));
  const [verb] = verbs;
  if (verb === undefined || verbs.length > 1)
    throw new Error(
      `an operation needs exactly one of ${VERBS.join(', ')}, but this has ${JSON.stringify(names)}`,
    );
  const validFields = Object.keys(WRITE_FIELDS[verb]).filter((name) => name !== verb);
  const unknownField = names.find((name) => name !== verb && !validFields.includes(name));
  if (unknownField !== undefined && !isLegacy)
    throw new Error(
      `unknown field ${JSON.stringify(unknownField)}; "${verb}" takes ${validFields.join(', ')}`,
    );
  if ('bound' in write && typeof write.bound !== 'boolean') throw new Error('"bound" must be true or false');
  return write as Write;
}
