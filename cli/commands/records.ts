/** `bramble read` and `bramble tail`. */

import { csvHeader, csvLine } from '../../core/base/csv.ts';
import type { Client } from '../../core/client/client.ts';
import { describeSkippedGap } from '../../core/client/data/gap-errors.ts';
import { describeUntimed } from '../../core/client/data/period.ts';
import type { LogRecord, PeriodOptions } from '../../core/index.ts';
import { CLIENT_COMMAND, outageReporter, withClient } from '../../host/connection/client.ts';
import { withGatheredWrites } from '../../host/io/gathered-writes.ts';
import { jsonLine } from '../../host/io/output.ts';
import { recordLine } from '../../host/io/record-text.ts';
import type { Command, Context, Flag } from '../../host/parsing/command.ts';
import { CLIENT_FLAGS, RAW_FLAG, readRaw, STALE_FLAG } from '../../host/parsing/flags.ts';
import { wrongUsage } from '../../host/process/exit.ts';
import { localTime, localTimestamp, parseSince, parseUntil, TIME_EXAMPLES } from '../times.ts';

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
  help: 'start with the last N records, or the last N of the period',
};
const LIMIT_FLAG: Flag = {
  name: 'limit',
  type: 'integer',
  placeholder: 'N',
  help: 'print at most N records',
};

const REVERSE_FLAG: Flag = {
  name: 'reverse',
  short: 'r',
  type: 'switch',
  help: 'print the last record first, or the one at --from',
  isFlagOnly: true,
};
const CSV_FLAG: Flag = {
  name: 'csv',
  type: 'switch',
  help: 'print CSV with the time, the offset and the text',
  isFlagOnly: true,
};

const SKIP_GAPS_FLAG: Flag = {
  name: 'skip-gaps',
  type: 'switch',
  help: 'continue with a warning if requested records were trimmed, are lost, or have no time',
  isFlagOnly: true,
};

const TIME_FLAGS: readonly Flag[] = [
  {
    name: 'since',
    type: 'text',
    placeholder: 'TIME',
    help: 'only the records from TIME on',
    isFlagOnly: true,
  },
  {
    name: 'until',
    type: 'text',
    placeholder: 'TIME',
    help: 'only the records before TIME',
    isFlagOnly: true,
  },
  { name: 'time', type: 'switch', help: 'print its time before each record', isFlagOnly: true },
];

const TIME_HELP = `A record has the time that its writer gave it, or else that of its append. --since and --until select the records with since ≤ time < until, in the order of their offsets, even if their times are not. TIME is now, or is written like ${TIME_EXAMPLES}, in this machine’s time zone unless it ends in Z or an offset. Omitted digits are zero. Without a day, --since is the latest occurrence of its time, and --until the first one after that. If --since is absent or names its day, such an --until is today’s, or the next one with --follow. Records from before cluster version 6 have no time, and --time prints - for them.`;
const GAP_HELP =
  'A read fails if records from --from on were trimmed, or if trimmed or untimed records may lie after --since. It then names the time from which the log is complete. A read with only --until starts at the oldest record, and warns if it skips untimed ones.';
const MERGE_HELP =
  'Several logs are merged by time, and each record follows its log’s name. Each log keeps its own order, and a quiet one delays no other. --last and --limit count the records of all logs.';
const CSV_HELP =
  'With --csv, the columns are time, offset and text, and with several logs also log. The time is in UTC. A text that a spreadsheet would evaluate, such as =1+1, gets a leading apostrophe; a number such as -3.5 does not. A record that is not UTF-8 is base64: and its digits.';
const RECORD_HELP =
  'Prints each record verbatim, adding a newline if it lacks one. With --raw, the records are concatenated unchanged. With --json, each line is {"log","offset","data","time"} with the time in UTC, plus "encoding":"base64" if the data is not UTF-8.';

export const READ: Command = {
  ...CLIENT_COMMAND,
  words: ['read'],
  summary: 'Print the records of one or more logs in order',
  details: [RECORD_HELP, CSV_HELP, MERGE_HELP, TIME_HELP, GAP_HELP],
  positionals: [{ name: 'LOG', isRepeated: true }],
  flags: [
    FROM_FLAG,
    LAST_FLAG,
    LIMIT_FLAG,
    REVERSE_FLAG,
    ...TIME_FLAGS,
    SKIP_GAPS_FLAG,
    STALE_FLAG,
    CSV_FLAG,
    RAW_FLAG,
    ...CLIENT_FLAGS,
  ],
  examples: [
    'bramble read file_7 --from 10 --limit 5',
    'bramble read file_7 --last 5',
    'bramble read file_7 --since yesterday --until today --time',
    'bramble read file_7 --reverse | grep -m 10 ERROR',
    'bramble read file_7 file_8 --since 7d --csv',
    'bramble read file_7 --json',
  ],
  async run(context) {
    const { settings, positionals } = context;
    const log = positionals[0] as string;
    const limit = settings.number('limit') ?? Number.POSITIVE_INFINITY;
    const stale = settings.switch('stale');
    const period = readPeriod(context);
    const start = readStart(context, period);
    const reverse = settings.switch('reverse');
    const printer = recordPrinter(context);
    const onGap = gapReporter(context);
    const printRecords = async (client: Client, print: Print): Promise<void> => {
      if (reverse || positionals.length > 1) {
        const options = {
          ...start,
          ...period,
          limit: settings.number('limit') ?? undefined,
          reverse,
          stale,
          onGap,
        };
        for await (const record of client.tail(positionals, options)) await print(record);
        return;
      }
      // The first read fixes the end of the log, so records appended later are not printed.
      const first = await client.read(log, { ...start, ...period, limit: Math.min(1, limit), stale, onGap });
      if (first.untimed !== undefined) context.output.message(describeUntimed(log, first.untimed));
      for (const record of first.records) await print(record);
      const wanted = Math.min(limit, start.last ?? limit) - first.records.length;
      const remaining = Math.min(wanted, first.count - first.next);
      if (remaining <= 0) return;
      for await (const record of client.tail(log, {
        from: first.cursor,
        ...period,
        limit: remaining,
        stale,
        onGap,
      })) {
        if (record.offset >= first.count) return;
        await print(record);
      }
    };
    return withClient(context, (client) => printer((print) => printRecords(client, print)));
  },
};

export function gapReporter({ settings, output }: Context): ((error: Error) => void) | undefined {
  return settings.switch('skip-gaps') ? (error) => output.message(describeSkippedGap(error)) : undefined;
}

function readPeriod({ settings, command }: Context, follow = false): PeriodOptions {
  const nowMs = Date.now();
  const readTime = (flag: string, parse: (text: string) => Date | null): Date | undefined => {
    const text = settings.text(flag);
    const time = text === null ? undefined : parse(text);
    if (time !== null) return time;
    throw wrongUsage(
      `bramble ${command.words[0]}: --${flag} must be a time such as ${TIME_EXAMPLES}, not ${JSON.stringify(text)}`,
    );
  };
  const since = readTime('since', (text) => parseSince(text, nowMs));
  const until = readTime('until', (text) =>
    parseUntil(text, nowMs, { since: settings.text('since'), follow }),
  );
  if (since !== undefined && until !== undefined && since > until)
    throw wrongUsage(
      `bramble ${command.words[0]}: --since is ${localTime(+since)}, which is after --until, ${localTime(+until)}`,
    );
  return { since, until };
}

/** Returns where to start reading. If both --from and --last are set, the source with higher precedence wins. */
function readStart(
  { settings, command, positionals }: Context,
  { since, until }: PeriodOptions,
): { readonly from?: number; readonly last?: number } {
  const [from, last] = [settings.number('from'), settings.number('last')];
  if (from !== null && positionals.length > 1 && (last === null || !settings.outranks('last', 'from')))
    throw wrongUsage(
      `bramble ${command.words[0]}: --from is an offset in one log; for several, use --since or --last`,
    );
  // A default for --last must not shorten a period.
  if ((since ?? until) !== undefined && settings.source('last') !== 'flag')
    return from === null ? {} : { from };
  if (from === null && last === null) return {};
  if (from === null || (last !== null && settings.outranks('last', 'from'))) return { last: last as number };
  if (last === null || settings.outranks('from', 'last')) return { from };
  throw wrongUsage(`bramble ${command.words[0]}: --from and --last are mutually exclusive`);
}

export const TAIL: Command = {
  ...CLIENT_COMMAND,
  words: ['tail'],
  summary: 'Print the records of one or more logs and, with --follow, wait for new ones',
  details: [
    RECORD_HELP,
    CSV_HELP,
    MERGE_HELP,
    TIME_HELP,
    GAP_HELP,
    '--last 0 --follow prints only new records. With --until, --follow ends once that time has passed.',
    'When piped to head -1, the command exits at the second record, because it detects a closed pipe only when it writes.',
  ],
  positionals: [{ name: 'LOG', isRepeated: true }],
  flags: [
    FROM_FLAG,
    LAST_FLAG,
    { name: 'follow', short: 'f', type: 'switch', help: 'wait for new records, until Ctrl-C' },
    REVERSE_FLAG,
    ...TIME_FLAGS,
    SKIP_GAPS_FLAG,
    CSV_FLAG,
    RAW_FLAG,
    ...CLIENT_FLAGS,
  ],
  examples: [
    'bramble tail file_7 -n 10 -f',
    'bramble tail file_7 --since "10 minutes ago" --time -f',
    'bramble tail file_7 file_8 -n 20 -f',
    'bramble tail file_7 --from 100 --follow --json',
  ],
  async run(context) {
    const { settings, positionals } = context;
    const [follow, reverse] = [settings.switch('follow'), settings.switch('reverse')];
    if (follow && reverse) throw wrongUsage('bramble tail: --follow and --reverse are mutually exclusive');
    const period = readPeriod(context, follow);
    const start = readStart(context, period);
    const printer = recordPrinter(context);
    return withClient(
      context,
      (client) =>
        printer(async (print) => {
          // An outage does not end the command; Ctrl-C does.
          const onOutage = outageReporter(context);
          const onGap = gapReporter(context);
          for await (const record of client.tail(positionals, {
            ...start,
            ...period,
            follow,
            reverse,
            onOutage,
            onGap,
          }))
            await print(record);
        }),
      follow ? { endless: true, startWait: {} } : {},
    );
  },
};

type Print = (record: LogRecord) => Promise<void>;

/** Validates the flags of the output. The result runs a function that prints records. */
function recordPrinter(context: Context): (work: (print: Print) => Promise<void>) => Promise<void> {
  const format = recordFormat(context);
  let header = context.settings.switch('csv') ? Buffer.from(csvHeader(context.positionals.length > 1)) : null;
  return (work) =>
    withGatheredWrites(context.output, async (write) => {
      // A read that fails at its start prints nothing.
      const writeHeader = (): void => {
        if (header !== null) void write(header);
        header = null;
      };
      await work((record) => {
        writeHeader();
        return write(format(record));
      });
      writeHeader();
    });
}

function recordFormat(context: Context): (record: LogRecord) => Uint8Array {
  const { settings, command, positionals } = context;
  const [isRaw, hasTime, isCsv] = [readRaw(context), settings.switch('time'), settings.switch('csv')];
  const exclusive = (flags: string): Error =>
    wrongUsage(`bramble ${command.words[0]}: ${flags} are mutually exclusive`);
  if (isCsv && (settings.source('raw') === 'flag' || settings.source('json') === 'flag'))
    throw exclusive('--csv, --raw and --json');
  const hasLog = positionals.length > 1;
  if (isCsv) return (record) => Buffer.from(csvLine(record.toJSON(), hasLog));
  if (isRaw && hasTime) throw exclusive('--raw and --time');
  if (isRaw) return ({ data }) => data;
  if (settings.switch('json')) return (record) => Buffer.from(jsonLine(record.toJSON()));
  if (!hasTime && !hasLog) return ({ data }) => recordLine(data);
  const timeOf = ({ time }: LogRecord): string => (time === null ? '- ' : `${localTimestamp(time)} `);
  return (record) => {
    const prefix = `${hasTime ? timeOf(record) : ''}${hasLog ? `${record.log}: ` : ''}`;
    return Buffer.concat([Buffer.from(prefix), recordLine(record.data)]);
  };
}
