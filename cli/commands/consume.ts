/** `bramble consume …`: named log consumers that remember their position. */

import { CLIENT_COMMAND, CONNECTION_EXITS, withClient } from '../../host/connection/client.ts';
import { CLIENT_NAME_FLAG } from '../../host/connection/holder-name.ts';
import { confirm, printList } from '../../host/io/report.ts';
import { commandName } from '../../host/parsing/arguments.ts';
import type { Command, Context, Flag } from '../../host/parsing/command.ts';
import { CLIENT_FLAGS } from '../../host/parsing/flags.ts';
import { EXIT, wrongUsage } from '../../host/process/exit.ts';
import {
  FINISHES_WORK_FLAG,
  GRACE_FLAG,
  JOB_TTL_FLAG,
  readGrace,
  readTimeLimit,
  readTtl,
  TIME_LIMIT_FLAG,
  WAIT_FLAG,
} from '../../service-manager/supervisor/hold-flags.ts';
import { FENCE_FLAGS, FENCE_HELP, readFence, withCheckedFence } from '../fence.ts';
import { localTime, parseSince, TIME_EXAMPLES } from '../times.ts';
import { CMD_EXIT_NOTES } from './lock.ts';

const NAME_FLAG: Flag = {
  name: 'name',
  type: 'text',
  placeholder: 'NAME',
  help: 'the consumer’s name, under which its position is stored (required)',
  isFlagOnly: true,
};

function readConsumer({ command, settings, positionals }: Context): { log: string; name: string } {
  const name = settings.text('name');
  if (name === null)
    throw wrongUsage(`${commandName(command)}: --name NAME is required (the consumer’s name)`);
  return { log: positionals[0] as string, name };
}

const parseStart = (text: string): 'start' | 'end' | Date | null =>
  text === 'start' || text === 'end' ? text : parseSince(text, Date.now());

export const CONSUME: Command = {
  ...CLIENT_COMMAND,
  words: ['consume'],
  summary: 'Run CMD for each record of a log, resuming where it left off',
  details: [
    'CMD receives the record on stdin, and BRAMBLE_LOG, BRAMBLE_OFFSET, BRAMBLE_RECORD_TIME (in UTC; empty if the record has none), BRAMBLE_CONSUMER, BRAMBLE_LOCK and BRAMBLE_TOKEN. When it exits with 0, bramble commits the position; with --json it then prints {"log","consumer","offset"}. Delivery is at least once: after a crash, CMD can receive a record again.',
    'If CMD fails, bramble exits with its code, and the next start receives the same record. bramble consume seek skips it.',
    'With --batch, CMD runs once for up to N records, and receives them as the lines of read --json. A batch has the records that are available, up to about 4 MiB, and never waits for more. BRAMBLE_OFFSET is its first offset, and --json adds "count". If CMD fails, bramble names the offsets, and the next start receives all those records again.',
    'One instance of a consumer runs at a time, and the others wait to take over. If the consumer’s lock is lost, bramble terminates CMD and waits for the lock again. A termination signal is passed to CMD, and its record is delivered again at the next start, even if CMD exits with 0, unless you pass --finishes-work.',
    'If the cluster is unreachable at the start, bramble says so and waits for it, unless --timeout is set. It exits with 5 after --wait.',
  ],
  positionals: [{ name: 'LOG' }],
  child: 'required',
  flags: [
    NAME_FLAG,
    {
      name: 'from',
      type: 'text',
      placeholder: 'start|end|TIME',
      help: 'where a new consumer begins, as for consume seek (default: start)',
      isFlagOnly: true,
    },
    {
      name: 'batch',
      type: 'integer',
      placeholder: 'N',
      help: 'pass up to N records to each run of CMD, as JSON lines, and commit once for them',
      isFlagOnly: true,
    },
    { name: 'no-follow', type: 'switch', help: 'exit at the end of the log', isFlagOnly: true },
    {
      name: 'skip-gaps',
      type: 'switch',
      help: 'continue with a warning if unconsumed records were trimmed, or the log was recreated',
    },
    {
      ...WAIT_FLAG,
      help: 'how long to wait for the cluster at the start (default: 2m with --no-follow, or else no limit)',
      isFlagOnly: true,
    },
    { ...TIME_LIMIT_FLAG, help: 'terminate CMD after this time for one record or batch, and exit with 124' },
    FINISHES_WORK_FLAG,
    JOB_TTL_FLAG,
    GRACE_FLAG,
    CLIENT_NAME_FLAG,
    ...CLIENT_FLAGS,
  ],
  exits: [...CONNECTION_EXITS, EXIT.lockLost],
  exitNotes: CMD_EXIT_NOTES,
  examples: [
    'bramble consume orders --name mailer -- ./send-receipt',
    'bramble consume orders --name archive --no-follow -- sh -c "cat >> orders.txt"',
    'bramble consume readings --name archive --batch 1000 -- sh -c "cat >> readings.jsonl"',
  ],
  async run(context) {
    const { settings } = context;
    const fromText = settings.text('from') ?? 'start';
    const from = parseStart(fromText);
    if (from === null) {
      throw wrongUsage(
        `bramble consume: --from must be start, end or a time such as ${TIME_EXAMPLES}, not ${JSON.stringify(fromText)}; bramble consume seek sets an offset`,
      );
    }
    const batch = settings.number('batch');
    if (batch === 0) throw wrongUsage('bramble consume: --batch must be at least 1');
    const ttlMs = readTtl(context);
    const plan = {
      ...readConsumer(context),
      from,
      batch,
      follow: !settings.switch('no-follow'),
      waitMs: settings.number('wait') ?? undefined,
      skipGaps: settings.switch('skip-gaps'),
      ttlMs,
      timeLimitMs: readTimeLimit(context),
      graceMs: readGrace(context, ttlMs),
    } as const;
    // Imported lazily: the wrapper process (job/wrapper.ts) also loads this file, and does not need that module.
    const { runConsumer } = await import('../recipes/run-consumer.ts');
    return runConsumer(context, plan);
  },
};

export const CONSUME_LIST: Command = {
  ...CLIENT_COMMAND,
  words: ['consume', 'list'],
  summary: 'List the consumers of all logs or of LOG, with their lag',
  details: [
    'NEXT is the offset of the next record to consume, and LAG the number of unconsumed records. STATE is ok while an instance runs. Otherwise it is not running if records wait, or else idle, as in bramble status. The other states are gaps: trimmed, log-replaced and log-deleted.',
    'With --json, each line is {"log","consumer","lock","offset","lag","state","running"}. There, state is ok or a gap, whether or not an instance runs.',
  ],
  positionals: [{ name: 'LOG', optional: true }],
  examples: ['bramble consume list orders'],
  async run(context) {
    const [logFilter] = context.positionals;
    return withClient(context, async (client) => {
      const consumers = await client.consumers.list(logFilter);
      const locks = await client.locks.findMany(consumers.map(({ lock }) => lock));
      const held = new Set(locks.filter(({ grants }) => grants.length > 0).map(({ lock }) => lock));
      const items = consumers.map((consumer) => ({ ...consumer, running: held.has(consumer.lock) }));
      // Imported lazily, because the wrapper process also loads this file.
      const { stoppedConsumer } = await import('../../service-manager/status/recipe-rows.ts');
      const { judge } = await import('../../service-manager/status/ranking.ts');
      await printList(context, items, {
        header: ['LOG', 'CONSUMER', 'NEXT', 'LAG', 'STATE'],
        row: ({ log, name, offset, lag, state, running }) => [
          log,
          name,
          String(offset),
          String(lag),
          state !== 'ok' || running ? state : judge([stoppedConsumer(lag)]).state,
        ],
        json: ({ log, name, ...rest }) => ({ log, consumer: name, ...rest }),
        empty: logFilter === undefined ? 'No log has consumers.' : `Log "${logFilter}" has no consumers.`,
      });
    });
  },
};

export const CONSUME_SEEK: Command = {
  ...CLIENT_COMMAND,
  words: ['consume', 'seek'],
  summary: 'Set a stopped consumer’s position to an offset, a time, start or end',
  details: [
    'POSITION is the next record to consume. The consumer is created if it does not exist.',
    `A time, such as ${TIME_EXAMPLES}, stands for the first record with at least that time, or for the end. The consumer then receives every later record, whatever its time. Records from the future are passed over if an older one follows them. If trimmed or untimed records may lie after the time, the command fails and names the time from which the log is complete, unless you pass --skip-gaps.`,
    FENCE_HELP,
  ],
  positionals: [{ name: 'LOG' }, { name: 'POSITION' }],
  flags: [
    NAME_FLAG,
    {
      name: 'skip-gaps',
      type: 'switch',
      help: 'continue with a warning if trimmed or untimed records may lie after the time',
      isFlagOnly: true,
    },
    ...FENCE_FLAGS,
    ...CLIENT_FLAGS,
  ],
  exits: [...CONNECTION_EXITS, EXIT.lockLost],
  examples: [
    'bramble consume seek orders 42 --name mailer',
    'bramble consume seek orders yesterday --name mailer',
    'bramble consume seek orders end --name mailer',
  ],
  async run(context) {
    const { log, name } = readConsumer(context);
    const text = context.positionals[1] as string;
    const position = /^\d{1,15}$/.test(text) ? Number(text) : parseStart(text);
    if (position === null) {
      throw wrongUsage(
        `bramble consume seek: POSITION must be an offset, start, end or a time such as ${TIME_EXAMPLES}, not ${JSON.stringify(text)}`,
      );
    }
    const fence = readFence(context);
    // Imported lazily, because the wrapper process also loads this file.
    const onGap = (await import('./records.ts')).gapReporter(context);
    return withClient(context, async (client) => {
      await withCheckedFence(context, client, fence, () =>
        client.consumers.seek(log, name, position, { onGap }),
      );
      const place = position instanceof Date ? `time ${localTime(+position)}` : position;
      const target = typeof place === 'number' ? `offset ${place}` : `the ${place}`;
      await confirm(
        context,
        { log, consumer: name, position },
        `Moved consumer "${name}" to ${target} of "${log}".`,
      );
    });
  },
};

export const CONSUME_DELETE: Command = {
  ...CLIENT_COMMAND,
  words: ['consume', 'delete'],
  summary: 'Delete a stopped consumer’s position',
  details: [FENCE_HELP],
  positionals: [{ name: 'LOG' }],
  flags: [NAME_FLAG, ...FENCE_FLAGS, ...CLIENT_FLAGS],
  exits: [...CONNECTION_EXITS, EXIT.lockLost],
  examples: ['bramble consume delete orders --name mailer'],
  async run(context) {
    const { log, name } = readConsumer(context);
    const fence = readFence(context);
    return withClient(context, async (client) => {
      await withCheckedFence(context, client, fence, () => client.consumers.delete(log, name));
      await confirm(
        context,
        { log, consumer: name, deleted: true },
        `Deleted consumer "${name}" of "${log}".`,
      );
    });
  },
};
