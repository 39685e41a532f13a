/** `bramble write`. */

import { excerpt, quoteExcerpt } from '../../core/base/excerpt.ts';
import { BATCH_RECORDS_MAX, RECORD_BYTES_MAX } from '../../core/base/limits.ts';
import { decodeText, linesOf } from '../../core/base/text.ts';
import { type Field, fieldsOf, VERB_NAMES, VERBS, verbsAmong } from '../../core/client/options/verbs.ts';
import type { Write } from '../../core/index.ts';
import { CLIENT_COMMAND, CONNECTION_EXITS, withClient } from '../../host/connection/client.ts';
import { readInput } from '../../host/io/input.ts';
import { parseObjectLine } from '../../host/io/json-lines.ts';
import { withoutUnsetFields } from '../../host/io/unset-fields.ts';
import type { Command } from '../../host/parsing/command.ts';
import { EXIT, wrongUsage } from '../../host/process/exit.ts';
import { FENCE_HELP, readFence, withFence } from '../fence.ts';
import { parseJsonTime } from '../transfer/dates.ts';
import { WRITE_FLAGS } from './kv-writes.ts';

/** Allows for JSON escapes, which take up to six bytes per character. */
export const WRITE_LINES_BYTES_MAX = 8 * RECORD_BYTES_MAX;

/**
 * Parses the input of `bramble write`: one JSON object per line. The client validates the values.
 *
 * @throws CommandError (usage error) that names the line and the field
 */
export function parseWrites(bytes: Uint8Array): Write[] {
  if (bytes.length > WRITE_LINES_BYTES_MAX)
    throw wrongUsage(`bramble write: stdin has more than ${WRITE_LINES_BYTES_MAX} bytes`);
  const writes: Write[] = [];
  let number = 0;
  try {
    for (const line of linesOf(decodeText(bytes))) {
      number += 1;
      if (line.trim() === '') continue;
      if (writes.push(parseWrite(line.trim())) > BATCH_RECORDS_MAX)
        throw new Error(`a transaction has at most ${BATCH_RECORDS_MAX} writes`);
    }
  } catch (error) {
    const location = number === 0 ? '' : `, line ${number}`;
    throw wrongUsage(`bramble write: stdin${location}: ${(error as Error).message}`);
  }
  return writes;
}

function parseWrite(line: string): Write {
  const write = withoutUnsetFields(parseObjectLine(line));
  const names = Object.keys(write);
  const verbs = verbsAmong((name) => names.includes(name));
  const [verb] = verbs;
  if (verb === undefined || verbs.length > 1)
    throw new Error(
      `an operation needs exactly one of ${VERB_NAMES.join(', ')}, but this has ${JSON.stringify(names.slice(0, 10).map(excerpt))}`,
    );
  const validFields: readonly string[] = fieldsOf(verb);
  const unknownField = names.find((name) => name !== verb && !validFields.includes(name));
  if (unknownField !== undefined)
    throw new Error(`unknown field ${quoteExcerpt(unknownField)}; "${verb}" takes ${validFields.join(', ')}`);
  for (const name of ['bound', 'keepLifetime'])
    if (name in write && typeof Reflect.get(write, name) !== 'boolean')
      throw new Error(`"${name}" must be true or false`);
  return ('time' in write ? { ...write, time: parseJsonTime(write.time) } : write) as Write;
}

const PLACEHOLDERS: Readonly<Record<Field, string>> = {
  value: 'TEXT',
  expect: 'TEXT or null',
  by: 'N',
  data: 'TEXT',
  ifRevision: 'N',
  bound: 'true',
  ttlMs: 'N',
  keepLifetime: 'true',
  time: 'TIME',
};

const VERB_HELP = VERB_NAMES.map((verb) => {
  const { summary, target, required, optional } = VERBS[verb];
  const show = (field: Field): string => `"${field}":${PLACEHOLDERS[field]}`;
  const form = [`"${verb}":${target.toUpperCase()}`, ...required.map(show)].join(',');
  return `{${form}}: ${summary}. Optional: ${optional.map(show).join(', ')}.`;
});

export const WRITE: Command = {
  ...CLIENT_COMMAND,
  words: ['write'],
  summary: 'Run a transaction: apply several writes atomically',
  details: [
    'Reads one JSON object per line from stdin, in one of the following forms. "bound" makes a key ephemeral, and "keepLifetime" keeps its TTL and its lock, as "add" does without it. TIME is a date with a time, such as "2027-01-31T14:05:00Z". Unknown fields are rejected.',
    ...VERB_HELP,
    'Prints one line per operation: the revision, the counter value or the offset. If any operation fails, none is applied.',
    FENCE_HELP,
  ],
  flags: WRITE_FLAGS,
  exits: [...CONNECTION_EXITS, EXIT.lockLost],
  examples: [
    'bramble write --lock painter < changes.jsonl',
    'printf \'{"append":"jobs","data":"done"}\\n{"add":"jobs/done"}\\n\' | bramble write',
  ],
  async run(context) {
    const fence = readFence(context);
    const input = await readInput(context, WRITE_LINES_BYTES_MAX);
    const writes = parseWrites(input);
    return withClient(context, async (client) => {
      const { results } = await withFence(context, client, fence, (options) => client.write(writes, options));
      if (context.settings.switch('json')) await context.output.json({ results });
      else if (!context.settings.switch('quiet'))
        for (const result of results) await context.output.line(String(result));
    });
  },
};
