/** `bramble append`, `bramble read` and `bramble tail`. */

import { RECORD_BYTES_MAX, RECORD_BYTES_MIN } from '../../core/base/limits.ts';
import {
  CLIENT_COMMAND,
  CONNECTION_EXITS,
  outageReporter,
  withClient,
} from '../../host/connection/client.ts';
import { checkedInput } from '../../host/io/checked-input.ts';
import { interactiveStdin, readInput } from '../../host/io/input.ts';
import type { Line } from '../../host/io/json-lines.ts';
import { splitLines } from '../../host/io/lines.ts';
import { recordJson, recordLine } from '../../host/io/record-text.ts';
import { printPosition } from '../../host/io/report.ts';
import type { Command, Context, Flag } from '../../host/parsing/command.ts';
import { CLIENT_FLAGS, RAW_FLAG, readRaw, STALE_FLAG } from '../../host/parsing/flags.ts';
import { rawArgumentBytes } from '../../host/parsing/raw-arguments.ts';
import { EXIT, wrongUsage } from '../../host/process/exit.ts';
import {
  FENCE_FLAGS,
  FENCE_HELP,
  type FenceArguments,
  IDEMPOTENCY_KEY_FLAG,
  idempotencyOptions,
  readFence,
  withFence,
} from '../fence.ts';
import { retryThroughOutages } from '../outages.ts';

export const APPEND: Command = {
  ...CLIENT_COMMAND,
  words: ['append'],
  summary: 'Append one record to a log and print its offset',
  details: [
    'The record is TEXT, or all of stdin if TEXT is omitted. No newline is added. A record is 1 byte to 1 MiB of arbitrary data.',
    'With --lines, each line of stdin is appended as it arrives, including its newline, and each offset is printed. The command waits out outages. If the outcome of a line is unknown, it exits with 3. With --idempotency-key it retries that line instead, and rerunning the command within ten minutes appends no duplicates. If an outage lasts longer than that, the command reports the line that may be duplicated, continues, and exits with 3 at the end.',
    'With --text, stdin is a list from any editor or system: UTF-8, or UTF-16 with a byte order mark, with any line ending. Each line that is not blank becomes a record in UTF-8 that ends with one newline, and keeps its spaces. A line in another encoding is invalid. Outages are handled as with --lines.',
    'With --from-json, stdin has the lines of read --json, and each becomes a record with the same bytes and a new offset. Outages are handled as with --lines.',
    'An invalid or overlong line ends the command with exit code 2. If stdin is a regular file, it is checked first, so nothing is appended. From a pipe, the earlier lines have been appended by then.',
    'A guarded log accepts only the fencing token of the current exclusive holder of its lock.',
    FENCE_HELP,
  ],
  positionals: [{ name: 'LOG' }, { name: 'TEXT', optional: true }],
  flags: [
    { name: 'lines', type: 'switch', help: 'append a record for each line of stdin' },
    {
      name: 'text',
      type: 'switch',
      help: 'like --lines, but convert line endings and UTF-16, and skip blank lines',
      isFlagOnly: true,
    },
    {
      name: 'from-json',
      type: 'switch',
      help: 'append the records that read --json printed',
      isFlagOnly: true,
    },
    ...FENCE_FLAGS,
    IDEMPOTENCY_KEY_FLAG,
    ...CLIENT_FLAGS,
  ],
  exits: [...CONNECTION_EXITS, EXIT.lockLost],
  examples: [
    'bramble append file_7 "hello" --lock files',
    './measure | bramble append file_7 --lines',
    'bramble read file_7 --json | bramble append copy --from-json',
    'bramble lock files -- sh -c "date | bramble append file_7"',
  ],
  async run(context) {
    const { settings, positionals } = context;
    const log = positionals[0] as string;
    const fence = readFence(context);
    if (settings.switch('text')) {
      if (positionals[1] !== undefined || settings.switch('from-json'))
        throw wrongUsage(
          'bramble append: --text reads lines from stdin, so it takes neither TEXT nor --from-json',
        );
      const { readTextLines } = await import('../../host/io/text-lines.ts');
      const input = await checkedInput(interactiveStdin(context), (file) =>
        readTextLines(file, RECORD_BYTES_MAX, { isCheck: true }),
      );
      return appendLines(context, log, fence, readTextLines(input, RECORD_BYTES_MAX));
    }
    if (settings.switch('from-json')) {
      if (positionals[1] !== undefined || settings.source('lines') === 'flag')
        throw wrongUsage('bramble append: --from-json, --lines and TEXT are mutually exclusive');
      const input = await checkedInput(interactiveStdin(context), jsonRecords);
      return appendLines(context, log, fence, jsonRecords(input));
    }
    // TEXT takes precedence over BRAMBLE_LINES in the environment. Only --lines on the command line conflicts with it.
    if (settings.switch('lines') && positionals[1] === undefined)
      return appendLines(context, log, fence, exactLines(await checkedInput(context.stdin(), exactLines)));
    if (settings.source('lines') === 'flag') {
      throw wrongUsage('bramble append: --lines and TEXT are mutually exclusive');
    }
    const data =
      positionals[1] === undefined
        ? await readInput(context, RECORD_BYTES_MAX)
        : rawArgumentBytes(positionals[1]);
    if (data.length < RECORD_BYTES_MIN || data.length > RECORD_BYTES_MAX) {
      throw wrongUsage(
        `Cannot append to "${log}": the record has ${data.length > RECORD_BYTES_MAX ? 'more than 1 MiB' : 'no bytes'}; ` +
          'a record is 1 byte to 1 MiB',
      );
    }
    return withClient(context, async (client) => {
      const result = await withFence(context, client, fence, (options) => client.append(log, data, options));
      await printPosition(context, { log, offset: result.offset }, result.offset);
    });
  },
};

async function* exactLines(input: NodeJS.ReadableStream): AsyncGenerator<Line<Uint8Array>, void, undefined> {
  let number = 0;
  for await (const item of splitLines(input, RECORD_BYTES_MAX)) yield { number: ++number, item };
}

async function* jsonRecords(input: NodeJS.ReadableStream): AsyncGenerator<Line<Uint8Array>, void, undefined> {
  const { readJsonLines } = await import('../../host/io/json-lines.ts');
  const { RECORD_LINE_FORMAT } = await import('../transfer/formats.ts');
  for await (const lines of readJsonLines(input, RECORD_LINE_FORMAT)) yield* lines;
}

/** Appends one record per line of stdin, sequentially, so that the log preserves their order. */
function appendLines(
  context: Context,
  log: string,
  fence: FenceArguments | null,
  records: AsyncIterable<Line<Uint8Array>>,
): Promise<number> {
  const { output } = context;
  const { idempotencyKey } = idempotencyOptions(context);
  // Keep appending even if the reader of the offsets has closed stdout.
  context.outliveStdout();
  return withClient(
    context,
    async (client) => {
      let exit: number = EXIT.fine;
      for await (const { number: lineNumber, item: line } of records) {
        const idempotency =
          idempotencyKey === undefined ? {} : { idempotencyKey: `${idempotencyKey}/${lineNumber}` };
        const write = () =>
          withFence(context, client, fence, (options) =>
            client.append(log, line, { ...options, ...idempotency }),
          );
        const { result, mayBeDuplicate } = await retryThroughOutages(write, {
          clock: client.clock,
          hasIdempotencyKey: idempotencyKey !== undefined,
          onOutage: outageReporter(context),
        });
        await printPosition(context, { log, offset: result.offset }, result.offset);
        if (!mayBeDuplicate) continue;
        output.message(
          `Line ${lineNumber} may be in the log twice: the outage outlasted its idempotency key.`,
        );
        exit = EXIT.unknown;
      }
      return exit;
    },
    { endless: true, startWait: {} },
  );
}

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
