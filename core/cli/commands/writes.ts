/** `bramble kv add` and `bramble write`. */

import { RECORD_BYTES_MAX } from '../../base/limits.ts';
import type { Write } from '../../index.ts';
import { CONNECTION_EXITS, withClient } from '../client.ts';
import { readInput } from '../io/input.ts';
import { FENCE_FLAGS, FENCE_FORM, ONCE_FLAG, readFence, underFence } from '../lock/fence.ts';
import type { Command } from '../parsing/command.ts';
import { CLIENT_FLAGS } from '../parsing/flags.ts';
import { EXIT, wrongUsage } from '../process/exit.ts';

const WRITE_FLAGS = [...FENCE_FLAGS, ONCE_FLAG, ...CLIENT_FLAGS];

export const KV_ADD: Command = {
  words: ['kv', 'add'],
  family: 'client',
  summary: 'Add N to the number that is a key’s value, and print the sum',
  details: ['N is 1 by default, and may be negative. A key that does not exist counts as 0.', FENCE_FORM],
  positionals: [{ name: 'KEY' }, { name: 'N', optional: true }],
  flags: WRITE_FLAGS,
  exits: [...CONNECTION_EXITS, EXIT.lockLost],
  examples: ['bramble kv add visits', 'bramble kv add stock/screws -20'],
  async run(context) {
    const [key, text = '1'] = context.positionals as [string, string | undefined];
    if (!/^[+-]?\d+$/.test(text)) throw wrongUsage(`bramble kv add: N is ${text}, no whole number`);
    const fence = readFence(context);
    return withClient(context, async (client) => {
      const { value, revision } = await underFence(context, client, fence, (options) =>
        client.kv.add(key, Number(text), options),
      );
      if (context.settings.switch('json')) await context.output.json({ key, value, revision });
      else await context.output.line(String(value));
      return EXIT.fine;
    });
  },
};

/** Lines of JSON take more than the bytes that they stand for, even when all of them are escaped. */
const INPUT_BYTES_MAX = 8 * RECORD_BYTES_MAX;

export const WRITE: Command = {
  words: ['write'],
  family: 'client',
  summary: 'Carry out several writes at once, all or none',
  details: [
    'Stdin has a JSON object a line: {"put":KEY,"value":TEXT}, {"delete":KEY}, {"cas":KEY,"expect":TEXT or null,"value":TEXT}, {"add":KEY,"by":N} or {"append":LOG,"data":TEXT}. put and delete may have "ifRevision":N.',
    'Prints a line for each write: the revision, the sum or the offset. If one write fails, none happens.',
    FENCE_FORM,
  ],
  positionals: [],
  flags: WRITE_FLAGS,
  exits: [...CONNECTION_EXITS, EXIT.lockLost],
  examples: [
    'bramble write --lock painter < changes.jsonl',
    'printf \'{"append":"jobs","data":"done"}\\n{"add":"jobs/done"}\\n\' | bramble write',
  ],
  async run(context) {
    const fence = readFence(context);
    const writes = parseWrites(Buffer.from(await readInput(context, INPUT_BYTES_MAX)).toString());
    return withClient(context, async (client) => {
      const { results } = await underFence(context, client, fence, (options) =>
        client.write(writes, options),
      );
      if (context.settings.switch('json')) await context.output.json({ results });
      else for (const result of results) await context.output.line(String(result));
      return EXIT.fine;
    });
  },
};

/** The library checks what each object has. */
function parseWrites(text: string): Write[] {
  return text.split('\n').flatMap((line, at) => {
    if (line.trim() === '') return [];
    try {
      return [JSON.parse(line) as Write];
    } catch {
      throw wrongUsage(`bramble write: line ${at + 1} on stdin is no JSON: ${line.slice(0, 60)}`);
    }
  });
}
