/** `bramble append`. */

import { RECORD_BYTES_MAX, RECORD_BYTES_MIN } from '../../core/base/limits.ts';
import { CLIENT_COMMAND, CONNECTION_EXITS, withClient } from '../../host/connection/client.ts';
import { readInput } from '../../host/io/input.ts';
import { printPosition } from '../../host/io/report.ts';
import type { Command, Context } from '../../host/parsing/command.ts';
import { CLIENT_FLAGS } from '../../host/parsing/flags.ts';
import { rawArgumentBytes } from '../../host/parsing/raw-arguments.ts';
import { EXIT, wrongUsage } from '../../host/process/exit.ts';
import { FENCE_FLAGS, FENCE_HELP, IDEMPOTENCY_KEY_FLAG, readFence, withFence } from '../fence.ts';
import type { LineFormat } from '../transfer/append-lines.ts';
import type { TimeField } from '../transfer/timed-lines.ts';

export const APPEND: Command = {
  ...CLIENT_COMMAND,
  words: ['append'],
  summary: 'Append a record, or one for each line of stdin, and print the offsets',
  details: [
    'The record is TEXT, or all of stdin if TEXT is omitted. No newline is added. A record is 1 byte to 1 MiB of arbitrary data.',
    'With --lines, each line of stdin becomes a record, including its newline. A line is sent as it arrives, together with any others that are waiting, and the order is kept. Each offset is printed; a terminal shows progress and a summary instead.',
    'With --text, stdin is a list in UTF-8, with or without a byte order mark, and with any line ending. Each line that is not blank becomes a record that ends with one newline, and keeps its spaces. A line in another encoding is invalid. With --from-json, stdin has the lines of read --json, and each becomes a record with the same bytes and the same time. Otherwise, both work like --lines.',
    'A record has the time of its append, by the leader’s clock, unless --time, --time-field or --from-json gives it one. Such a time must not be before 1970, or more than an hour ahead of that clock. It needs cluster version 7: below it, --time and --time-field are refused, and --from-json warns that the records get new times.',
    'With --time-field, stdin is JSON Lines or CSV, and is read as with --text. The columns of a CSV file are separated by commas, semicolons, tabs or bars. Its header must have the column NAME, and is skipped, as are the lines before it. If the date and the time of day are separate, name both, as in --time-field Date,Time. Each row is stored as it is. With --to-json, it becomes an object with the other columns instead, which the console can plot.',
    'The field may be written like 2027-01-31T14:05:30Z, 2027/01/31 14:05, 31.01.2027, "Jan 31, 2027 2:05 PM", or as a Unix time. Without an offset it is in this machine’s time zone, or in that of TZ. An ambiguous date, such as 01/02/2027, is invalid unless --date-order decides it.',
    'The command waits out outages and overload, and stores each line once. Meanwhile it buffers 2,048 lines or 512 KiB, and a full buffer blocks the producer. From cluster version 7, a line of a pipe that has waited for more than a second gets the time at which the command read it, by the leader’s clock. If the command is cut off from a running cluster for ten minutes, the servers forget whether its last lines arrived. It then names the lines that may be doubled, continues, and exits with 3 at the end.',
    'At SIGTERM or Ctrl-C, the command reads what its pipe holds, and stores all complete lines before it exits. After 3 s without progress, or at a second signal, it says how many lines it drops. The import of a regular file ends at once.',
    'Every early exit, also by Ctrl-C or a full disk, names the last confirmed line and any lines in doubt. An invalid or overlong line ends the command with exit code 2. If stdin is a regular file, it is checked first, so nothing is appended. From a pipe, the earlier lines have been appended by then.',
    'With --idempotency-key, a rerun appends no duplicates: for 30 days after a run that stopped early, and for ten minutes after one that reached the end of its input. It skips the lines that are in the log, and prints no offsets for them. If its input does not begin with those lines, it appends nothing and exits with 4. After ten minutes, input with another first line starts afresh.',
    `${FENCE_HELP} A guarded log accepts only the fencing token of the current exclusive holder of its lock.`,
    'With --lock, a regular file holds the lock for its whole import. After an outage the command acquires the lock again, and exits with 75 only if another client has appended in between. A pipe takes the lock for each batch of lines, so that several sensors can share a guarded log.',
  ],
  positionals: [{ name: 'LOG' }, { name: 'TEXT', optional: true }],
  flags: [
    { name: 'lines', type: 'switch', help: 'append a record for each line of stdin' },
    {
      name: 'text',
      type: 'switch',
      help: 'like --lines, but convert line endings and skip blank lines',
      isFlagOnly: true,
    },
    {
      name: 'from-json',
      type: 'switch',
      help: 'append the records that read --json printed',
      isFlagOnly: true,
    },
    {
      name: 'time',
      type: 'text',
      placeholder: 'TIME',
      help: 'the time of the record, such as -1h or "2027-01-31 14:05"',
      isFlagOnly: true,
    },
    {
      name: 'time-field',
      type: 'text',
      placeholder: 'NAME',
      help: 'append the rows of a CSV file or JSON lines, with the times in this column or field',
      isFlagOnly: true,
    },
    {
      name: 'date-order',
      type: 'text',
      placeholder: 'ORDER',
      help: 'with --time-field: the order of day, month and year: dmy, mdy or ymd',
      isFlagOnly: true,
    },
    {
      name: 'to-json',
      type: 'switch',
      help: 'with --time-field: store each row of a CSV file as a JSON object',
      isFlagOnly: true,
    },
    ...FENCE_FLAGS,
    IDEMPOTENCY_KEY_FLAG,
    ...CLIENT_FLAGS,
  ],
  exits: [...CONNECTION_EXITS, EXIT.lockLost],
  examples: [
    'bramble append file_7 "hello" --lock files',
    './measure | bramble append readings --lines',
    'bramble append readings --text --idempotency-key january < january.csv',
    'bramble append weather --time-field date --to-json < weather.csv',
    'bramble read file_7 --json | bramble append copy --from-json',
    'bramble lock files -- sh -c "date | bramble append file_7"',
  ],
  async run(context) {
    const { positionals } = context;
    const log = positionals[0] as string;
    const fence = readFence(context);
    const format = readTimeField(context) ?? readLineFormat(context);
    const time = await readTime(context, format);
    if (format !== null) {
      const { appendLines } = await import('../transfer/append-lines.ts');
      return appendLines(context, log, fence, format);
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
      const result = await withFence(context, client, fence, (options) =>
        client.append(log, data, { ...options, time }),
      );
      await printPosition(context, { log, offset: result.offset }, result.offset);
    });
  },
};

async function readTime({ settings }: Context, format: LineFormat | null): Promise<Date | undefined> {
  const text = settings.text('time');
  if (text === null) return undefined;
  if (format !== null)
    throw wrongUsage('bramble append: --time is for one record; for lines, use --time-field');
  const [{ parseSince }, { DateReader }] = await Promise.all([
    import('../times.ts'),
    import('../transfer/dates.ts'),
  ]);
  try {
    return parseSince(text, Date.now()) ?? new DateReader().read(text);
  } catch (error) {
    throw wrongUsage(`bramble append: --time: ${(error as Error).message}`);
  }
}

function readTimeField({ settings, positionals }: Context): TimeField | null {
  const [name, dateOrder, toJson] = [
    settings.text('time-field'),
    settings.text('date-order'),
    settings.switch('to-json'),
  ];
  if (name === null && dateOrder === null && !toJson) return null;
  if (!name)
    throw wrongUsage(
      'bramble append: --time-field must name a column or a field; --date-order and --to-json need it too',
    );
  if (positionals[1] !== undefined || settings.switch('from-json'))
    throw wrongUsage(
      'bramble append: --time-field reads rows from stdin, so it takes neither TEXT nor --from-json',
    );
  if (dateOrder === null || dateOrder === 'dmy' || dateOrder === 'mdy' || dateOrder === 'ymd')
    return { name, dateOrder, toJson };
  throw wrongUsage(`bramble append: --date-order must be dmy, mdy or ymd, not ${JSON.stringify(dateOrder)}`);
}

/** Returns null if the command appends one record. */
function readLineFormat({ settings, positionals }: Context): LineFormat | null {
  const hasText = positionals[1] !== undefined;
  if (settings.switch('text')) {
    if (!hasText && !settings.switch('from-json')) return 'text';
    throw wrongUsage(
      'bramble append: --text reads lines from stdin, so it takes neither TEXT nor --from-json',
    );
  }
  // The others take precedence over BRAMBLE_LINES in the environment. Only --lines on the command line conflicts.
  const hasLinesFlag = settings.source('lines') === 'flag';
  if (settings.switch('from-json')) {
    if (!hasText && !hasLinesFlag) return 'json';
    throw wrongUsage('bramble append: --from-json, --lines and TEXT are mutually exclusive');
  }
  if (settings.switch('lines') && !hasText) return 'lines';
  if (hasLinesFlag) throw wrongUsage('bramble append: --lines and TEXT are mutually exclusive');
  return null;
}
