/** `bramble read` and `bramble tail`. */

import type { Client } from '../../core/client/client.ts';
import { describeUntimed } from '../../core/client/data/period.ts';
import { describeSkippedGap } from '../../core/client/recipes/gap-errors.ts';
import type { LogRecord, PeriodOptions } from '../../core/index.ts';
import { CLIENT_COMMAND, outageReporter, withClient } from '../../host/connection/client.ts';
import { type Write, withGatheredWrites } from '../../host/io/gathered-writes.ts';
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
  help: 'start with the last N records',
};
const LIMIT_FLAG: Flag = {
  name: 'limit',
  type: 'integer',
  placeholder: 'N',
  help: 'print at most N records',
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
  { name: 'time', type: 'switch', help: 'print the time of its append before each record', isFlagOnly: true },
];

const TIME_HELP = `A record has the time of its append, by the leader’s clock. --since and --until select the records with since ≤ time < until, in the order of their offsets, even if a clock was wrong. TIME is now, or is written like ${TIME_EXAMPLES}, in this machine’s time zone unless it ends in Z or an offset. Omitted digits are zero. Without a day, --since is the latest occurrence of its time, and --until the first one after that. If --since is absent or names its day, such an --until is today’s, or the next one with --follow. Records from before cluster version 6 have no time, and --time prints - for them.`;
const GAP_HELP =
  'A read fails if records from --from on were trimmed, or if trimmed or untimed records may lie after --since. It then names the time from which the log is complete. A read with only --until starts at the oldest record, and warns if it skips untimed ones.';
const RECORD_HELP =
  'Prints each record verbatim, adding a newline if it lacks one. With --raw, the records are concatenated unchanged. With --json, each line is {"log","offset","data","time"} with the time in UTC, plus "encoding":"base64" if the data is not UTF-8.';

export const READ: Command = {
  ...CLIENT_COMMAND,
  words: ['read'],
  summary: 'Print the records of a log in order',
  details: [RECORD_HELP, TIME_HELP, GAP_HELP],
  positionals: [{ name: 'LOG' }],
  flags: [
    FROM_FLAG,
    LAST_FLAG,
    LIMIT_FLAG,
    ...TIME_FLAGS,
    SKIP_GAPS_FLAG,
    STALE_FLAG,
    RAW_FLAG,
    ...CLIENT_FLAGS,
  ],
  examples: [
    'bramble read file_7 --from 10 --limit 5',
    'bramble read file_7 --last 5',
    'bramble read file_7 --since yesterday --until today --time',
    'bramble read file_7 --json',
  ],
  async run(context) {
    const { settings, positionals } = context;
    const log = positionals[0] as string;
    const limit = settings.number('limit') ?? Number.POSITIVE_INFINITY;
    const stale = settings.switch('stale');
    const period = readPeriod(context);
    const start = readStart(context, period);
    const format = recordFormat(context);
    const onGap = gapReporter(context);
    const printRecords = async (client: Client, write: Write): Promise<void> => {
      // The first read fixes the end of the log, so records appended later are not printed.
      const first = await client.read(log, { ...start, ...period, limit: Math.min(1, limit), stale, onGap });
      if (first.untimed !== undefined) context.output.message(describeUntimed(log, first.untimed));
      for (const record of first.records) await write(format(record));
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
        await write(format(record));
      }
    };
    return withClient(context, (client) =>
      withGatheredWrites(context.output, (write) => printRecords(client, write)),
    );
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
  { settings, command }: Context,
  { since, until }: PeriodOptions,
): { readonly from?: number; readonly last?: number } {
  const [from, last] = [settings.number('from'), settings.number('last')];
  if (since !== undefined || until !== undefined) {
    if (settings.source('last') !== 'flag') return from === null ? {} : { from };
    throw wrongUsage(`bramble ${command.words[0]}: --last cannot be combined with --since or --until`);
  }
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
    TIME_HELP,
    GAP_HELP,
    '--last 0 --follow prints only new records. With --until, --follow ends once that time has passed.',
    'When piped to head -1, the command exits at the second record, because it detects a closed pipe only when it writes.',
  ],
  positionals: [{ name: 'LOG' }],
  flags: [
    FROM_FLAG,
    LAST_FLAG,
    { name: 'follow', short: 'f', type: 'switch', help: 'wait for new records, until Ctrl-C' },
    ...TIME_FLAGS,
    SKIP_GAPS_FLAG,
    RAW_FLAG,
    ...CLIENT_FLAGS,
  ],
  examples: [
    'bramble tail file_7 -n 10 -f',
    'bramble tail file_7 --since "10 minutes ago" --time -f',
    'bramble tail file_7 --from 100 --follow --json',
  ],
  async run(context) {
    const { settings, positionals } = context;
    const log = positionals[0] as string;
    const follow = settings.switch('follow');
    const period = readPeriod(context, follow);
    const start = readStart(context, period);
    const format = recordFormat(context);
    return withClient(
      context,
      (client) =>
        withGatheredWrites(context.output, async (write) => {
          // An outage does not end the command; Ctrl-C does.
          const onOutage = outageReporter(context);
          const onGap = gapReporter(context);
          for await (const record of client.tail(log, { ...start, ...period, follow, onOutage, onGap }))
            await write(format(record));
        }),
      follow ? { endless: true, startWait: {} } : {},
    );
  },
};

function recordFormat(context: Context): (record: LogRecord) => Uint8Array {
  const { settings, command } = context;
  const [isRaw, hasTime] = [readRaw(context), settings.switch('time')];
  if (isRaw && hasTime)
    throw wrongUsage(`bramble ${command.words[0]}: --raw and --time are mutually exclusive`);
  if (isRaw) return ({ data }) => data;
  if (settings.switch('json')) return (record) => Buffer.from(jsonLine(record.toJSON()));
  if (!hasTime) return ({ data }) => recordLine(data);
  return ({ time, data }) =>
    Buffer.concat([Buffer.from(`${time === null ? '-' : localTimestamp(time)} `), recordLine(data)]);
}
