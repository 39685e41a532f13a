/** `bramble read` and `bramble tail`. */

import { CLIENT_COMMAND, outageReporter, withClient } from '../../host/connection/client.ts';
import { recordJson, recordLine } from '../../host/io/record-text.ts';
import type { Command, Context, Flag } from '../../host/parsing/command.ts';
import { CLIENT_FLAGS, RAW_FLAG, readRaw, STALE_FLAG } from '../../host/parsing/flags.ts';
import { wrongUsage } from '../../host/process/exit.ts';

const FROM_FLAG: Flag = {
  name: 'from',
  type: 'integer',
  placeholder: 'N',
  help: 'the offset to start at (default: the oldest record)',
};
const LAST_FLAG: Flag = {
  name: 'last',
  short: 'n',
  type: 'integer',
  placeholder: 'N',
  help: 'start with the last N records',
};
const LIMIT_FLAG: Flag = {
  name: 'limit',
  type: 'integer',
  placeholder: 'N',
  help: 'print at most N records',
};

const RECORD_HELP =
  'Prints each record verbatim, adding a newline if it lacks one. With --raw, the records are concatenated unchanged. With --json, each line is {"log","offset","data"}, plus "encoding":"base64" if the data is not UTF-8.';

export const READ: Command = {
  ...CLIENT_COMMAND,
  words: ['read'],
  summary: 'Print the records of a log in order',
  details: [RECORD_HELP],
  positionals: [{ name: 'LOG' }],
  flags: [FROM_FLAG, LAST_FLAG, LIMIT_FLAG, STALE_FLAG, RAW_FLAG, ...CLIENT_FLAGS],
  examples: [
    'bramble read file_7 --from 10 --limit 5',
    'bramble read file_7 --last 5',
    'bramble read file_7 --json',
  ],
  async run(context) {
    const { settings, positionals } = context;
    const log = positionals[0] as string;
    const limit = settings.number('limit') ?? Number.POSITIVE_INFINITY;
    const stale = settings.switch('stale');
    const start = readStart(context);
    const isRaw = readRaw(context);
    return withClient(context, async (client) => {
      // The first read fixes the end of the log, so records appended later are not printed.
      const first = await client.read(log, { ...start, limit: Math.min(1, limit), stale });
      for (const record of first.records) await printRecord(context, record, isRaw);
      const wanted = Math.min(limit, start.last ?? limit) - first.records.length;
      const remaining = Math.min(wanted, first.count - first.next);
      if (remaining <= 0) return;
      for await (const record of client.tail(log, { from: first.cursor, limit: remaining, stale }))
        await printRecord(context, record, isRaw);
    });
  },
};

/** Returns where to start reading. If both --from and --last are set, the source with higher precedence wins. */
function readStart({ settings, command }: Context): { readonly from?: number; readonly last?: number } {
  const [from, last] = [settings.number('from'), settings.number('last')];
  if (from === null && last === null) return {};
  if (from === null || (last !== null && settings.outranks('last', 'from'))) return { last: last as number };
  if (last === null || settings.outranks('from', 'last')) return { from };
  throw wrongUsage(`bramble ${command.words[0]}: --from and --last are mutually exclusive`);
}

export const TAIL: Command = {
  ...CLIENT_COMMAND,
  words: ['tail'],
  summary: 'Print the records of a log and, with --follow, wait for new ones',
  details: [
    RECORD_HELP,
    '--last 0 --follow prints only new records.',
    'When piped to head -1, the command exits at the second record, because it detects a closed pipe only when it writes.',
  ],
  positionals: [{ name: 'LOG' }],
  flags: [
    FROM_FLAG,
    LAST_FLAG,
    { name: 'follow', short: 'f', type: 'switch', help: 'wait for new records, until Ctrl-C' },
    RAW_FLAG,
    ...CLIENT_FLAGS,
  ],
  examples: ['bramble tail file_7 -n 10 -f', 'bramble tail file_7 --from 100 --follow --json'],
  async run(context) {
    const { settings, positionals } = context;
    const log = positionals[0] as string;
    const follow = settings.switch('follow');
    const start = readStart(context);
    const isRaw = readRaw(context);
    return withClient(
      context,
      async (client) => {
        // An outage does not end the command; Ctrl-C does.
        const onOutage = outageReporter(context);
        for await (const record of client.tail(log, { ...start, follow, onOutage }))
          await printRecord(context, record, isRaw);
      },
      follow ? { endless: true, startWait: {} } : {},
    );
  },
};

async function printRecord(
  context: Context,
  record: { readonly log: string; readonly offset: number; readonly data: Uint8Array },
  isRaw: boolean,
): Promise<void> {
  if (isRaw) {
    await context.output.write(record.data);
  } else if (context.settings.switch('json')) {
    await context.output.json(recordJson(record.log, record.offset, record.data));
  } else {
    await context.output.write(recordLine(record.data));
  }
}
