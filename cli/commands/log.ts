/** `bramble log list | create | delete | trim`. */

import { CODES } from '../../core/base/codes.ts';
import { RefusedError } from '../../core/base/errors.ts';
import { refusal } from '../../core/client/request/outcome.ts';
import type { Client, ConsumerInfo, KeepOptions } from '../../core/index.ts';
import { CLIENT_COMMAND, CONNECTION_EXITS, withClient } from '../../host/connection/client.ts';
import { confirm, printList } from '../../host/io/report.ts';
import type { Command, Context, Flag } from '../../host/parsing/command.ts';
import { CLIENT_FLAGS } from '../../host/parsing/flags.ts';
import { EXIT, wrongUsage } from '../../host/process/exit.ts';
import {
  FENCE_FLAGS,
  FENCE_HELP,
  IDEMPOTENCY_KEY_FLAG,
  idempotencyOptions,
  readFence,
  withCheckedFence,
  withFence,
} from '../fence.ts';
import { localTime } from '../times.ts';

export const LOG_LIST: Command = {
  ...CLIENT_COMMAND,
  words: ['log', 'list'],
  summary: 'List all logs or LOG, with their records, guards, retention and consumers',
  details: [
    'RECORDS is the number of retained records, from the offset FIRST up to NEXT. OLDEST and NEWEST are the times of the first and the last of them, in this machine’s time zone. A record from before cluster version 6 has none.',
    'BYTES counts all records ever appended, including trimmed ones; after a restore, each record trimmed before the backup counts as one byte. On a server, DIR/files/NAME holds all retained records, unless the server warns that a full disk has made it partial. It may still begin with trimmed records.',
    'On a terminal, more than three logs that never had a record or a consumer are folded into one line. A pipe gets all.',
    'With --json, each line is {"log","guard","start","count","bytes","keep","firstTime","lastTime"}. count is the next offset. A time is in UTC, and is absent if there is none. keep is the retention policy, and is absent if retention is unlimited.',
    'If a log has consumers, the table gets a column with their lag: the number of records that each has not consumed. With --json, the log gets "consumers":[{"name","offset","lag","state"}]. An observer key cannot see consumers.',
  ],
  positionals: [{ name: 'LOG', optional: true }],
  examples: ['bramble log list', 'bramble log list readings'],
  async run(context) {
    const [wanted] = context.positionals;
    return withClient(context, async (client) => {
      const logs = await client.logs.list({ name: wanted, times: true });
      if (wanted !== undefined && logs.length === 0)
        throw refusal({ action: `Cannot list log "${wanted}"`, log: wanted }, CODES.notFound, 'no-such-log');
      const consumersByLog = await listConsumers(client, wanted);
      const hasConsumers = logs.some(({ name }) => consumersByLog.has(name));
      const items = logs.map(({ name, guard, start, count, bytes, keep, firstTime, lastTime }) => {
        return {
          log: name,
          guard,
          start,
          count,
          bytes,
          keep,
          firstTime,
          lastTime,
          consumers: consumersByLog.get(name),
        };
      });
      const unused = items.filter(({ count, consumers }) => count === 0 && consumers === undefined);
      const isFolded =
        context.output.isTerminal && !context.settings.switch('json') && unused.length > UNFOLDED_MAX;
      const hidden = new Set(isFolded ? unused : []);
      await printList(
        context,
        items.filter((item) => !hidden.has(item)),
        {
          header: [
            'LOG',
            'GUARD',
            'FIRST',
            'NEXT',
            'BYTES',
            'RECORDS',
            'OLDEST',
            'NEWEST',
            'KEEPS',
            ...(hasConsumers ? ['CONSUMERS'] : []),
          ],
          row: ({ log, guard, start, count, bytes, keep, firstTime, lastTime, consumers }) => [
            ...[log, guard ?? '-', start, count, bytes, count - start].map(String),
            ...[firstTime, lastTime].map((time) => (time === undefined ? '-' : localTime(+time))),
            formatRetention(keep),
            ...(hasConsumers ? [consumers?.map(formatConsumer).join(', ') ?? '-'] : []),
          ],
          json: (item) => item,
        },
      );
      if (!isFolded) return;
      const range = `${unused[0]?.log} … ${unused.at(-1)?.log}`;
      await context.output.line(
        `${unused.length} empty logs (${range}); \`bramble log list | cat\` lists them`,
      );
    });
  },
};

/** A terminal shows more empty logs than this as one line. A few are more likely to be new than unused. */
const UNFOLDED_MAX = 3;

type Consumer = Omit<ConsumerInfo, 'log' | 'lock'>;

/** Consumer positions are keys, which an observer may not read. The logs are listed without them if that is refused. */
async function listConsumers(client: Client, log: string | undefined): Promise<Map<string, Consumer[]>> {
  const consumers = await client.consumers.list(log).catch((error: unknown) => {
    if (error instanceof RefusedError && error.reason === 'not-allowed-for-this-key') return [];
    throw error;
  });
  const byLog = new Map<string, Consumer[]>();
  for (const { log, name, offset, lag, state } of consumers) {
    if (!byLog.has(log)) byLog.set(log, []);
    byLog.get(log)?.push({ name, offset, lag, state });
  }
  return byLog;
}

function formatConsumer({ name, lag, state }: Consumer): string {
  return `${name} (lag ${lag}${state === 'ok' ? '' : `, ${state}`})`;
}

const RETENTION_FLAGS: readonly Flag[] = [
  {
    name: 'keep-size',
    type: 'text',
    placeholder: 'SIZE',
    help: 'retention by size: keep the newest records up to SIZE, such as 500K, 20M or 1G',
  },
  {
    name: 'keep-days',
    type: 'integer',
    placeholder: 'N',
    help: 'retention by age: delete records after N days, not counting cluster downtime',
  },
];
const SIZE_UNITS: Readonly<Record<string, number>> = { '': 1, K: 1_000, M: 1_000_000, G: 1_000_000_000 };
const DAY_MS = 86_400_000;

/** Formats a retention policy in the units of the flags, such as `20M, 30 days`. */
function formatRetention({ bytes, ageMs }: KeepOptions = {}): string {
  const dividesSize = ([, unit]: [string, number]): boolean => (bytes ?? 0) % unit === 0;
  const [letter, unit] = Object.entries(SIZE_UNITS).findLast(dividesSize) as [string, number];
  const size = bytes === undefined ? [] : [`${bytes / unit}${letter || ' bytes'}`];
  const days = Math.round((ageMs ?? 0) / (DAY_MS / 100)) / 100;
  const age = ageMs === undefined ? [] : [days === 1 ? '1 day' : `${days} days`];
  return [...size, ...age].join(', ') || 'all';
}

/** Returns the retention policy from --keep-size and --keep-days; null if neither is given. */
function readRetention({ command, settings }: Context): KeepOptions | null {
  const [size, days] = [settings.text('keep-size'), settings.number('keep-days')];
  const [, digits = '0', unit = ''] = /^(\d{1,15})([KMG]?)$/.exec(size ?? '') ?? [];
  const bytes = Number(digits) * (SIZE_UNITS[unit] as number);
  const usageError = (problem: string) =>
    wrongUsage(`bramble ${command.words.join(' ')}: ${problem}; bramble log keep --clear removes limits`);
  if (size !== null && bytes === 0)
    throw usageError(`--keep-size must be a size above 0, such as 500K, 20M or 1G, not "${size}"`);
  if (days === 0) throw usageError('--keep-days must be at least 1');
  if (size === null && days === null) return null;
  return { ...(size === null ? {} : { bytes }), ...(days === null ? {} : { ageMs: days * DAY_MS }) };
}

/** The commands that change a log need no lock, but are refused under one that is lost. */
const FENCED_COMMAND = { ...CLIENT_COMMAND, exits: [...CONNECTION_EXITS, EXIT.lockLost] };
const FENCED_FLAGS = [...FENCE_FLAGS, IDEMPOTENCY_KEY_FLAG, ...CLIENT_FLAGS];

export const LOG_KEEP: Command = {
  ...FENCED_COMMAND,
  words: ['log', 'keep'],
  summary: 'Set a log’s retention by size and age',
  details: [
    'Sets the given limits, and keeps the other. When a log exceeds --keep-size, the servers delete its older half. If the log had no age limit, the age of its existing records counts from now.',
    FENCE_HELP,
  ],
  positionals: [{ name: 'NAME' }],
  flags: [
    ...RETENTION_FLAGS,
    { name: 'clear', type: 'switch', help: 'remove the limits that you do not give', isFlagOnly: true },
    ...FENCED_FLAGS,
  ],
  examples: ['bramble log keep audit --keep-size 20M --keep-days 30', 'bramble log keep audit --clear'],
  async run(context) {
    const name = context.positionals[0] as string;
    const given = readRetention(context);
    const clears = context.settings.switch('clear');
    if (given === null && !clears)
      throw wrongUsage(
        'bramble log keep: give --keep-size, --keep-days or --clear; bramble log list shows the limits',
      );
    const fence = readFence(context);
    return withClient(context, async (client) => {
      // Read first, so that no request can fail after the change. The result only completes the confirmation.
      const present = clears ? {} : (await client.logs.list()).find((log) => log.name === name)?.keep;
      const change = { ...(clears ? { bytes: null, ageMs: null } : {}), ...given };
      await withFence(context, client, fence, (options) => client.logs.keep(name, change, options));
      const keep = { ...present, ...given };
      await confirm(
        context,
        { log: name, keep },
        given === null
          ? `Removed the retention limits of log "${name}".`
          : `Set the retention limits of log "${name}" to ${formatRetention(keep)}.`,
      );
    });
  },
};

export const LOG_CREATE: Command = {
  ...FENCED_COMMAND,
  words: ['log', 'create'],
  summary: 'Create a log',
  details: [FENCE_HELP],
  positionals: [{ name: 'NAME' }],
  flags: [
    {
      name: 'guard',
      type: 'text',
      placeholder: 'LOCK',
      help: 'allow only the holder of this lock to append (default: any client)',
    },
    ...RETENTION_FLAGS,
    ...FENCED_FLAGS,
  ],
  examples: ['bramble log create audit --guard audit', 'bramble log create readings --keep-days 30'],
  async run(context) {
    const { settings, positionals } = context;
    const name = positionals[0] as string;
    const guard = settings.text('guard');
    const keep = readRetention(context);
    const fence = readFence(context);
    return withClient(context, async (client) => {
      const options = {
        ...idempotencyOptions(context),
        ...(guard === null ? {} : { guard }),
        ...(keep === null ? {} : { keep }),
      };
      await withCheckedFence(context, client, fence, () => client.logs.create(name, options));
      await confirm(
        context,
        { log: name, guard },
        `Created log "${name}"${guard === null ? '' : `, guarded by lock "${guard}"`}.`,
      );
    });
  },
};

export const LOG_DELETE: Command = {
  ...FENCED_COMMAND,
  words: ['log', 'delete'],
  summary: 'Delete a log and all of its records',
  details: [FENCE_HELP],
  positionals: [{ name: 'NAME' }],
  flags: FENCED_FLAGS,
  examples: ['bramble log delete audit'],
  async run(context) {
    const name = context.positionals[0] as string;
    const fence = readFence(context);
    return withClient(context, async (client) => {
      await withFence(context, client, fence, (options) => client.logs.delete(name, options));
      await confirm(context, { log: name, deleted: true }, `Deleted log "${name}".`);
    });
  },
};

export const LOG_TRIM: Command = {
  ...FENCED_COMMAND,
  words: ['log', 'trim'],
  summary: 'Delete the oldest records of a log',
  details: [
    'The remaining records keep their offsets. Reading a trimmed record is refused with code 8.',
    'Each server reclaims the space by copying the remaining records into a new file; the old one goes no later than the next snapshot. A small trim of a large log is copied later, together with further trims.',
    'On a disk without room for the copy, the server splits the log into segments instead.',
    FENCE_HELP,
  ],
  positionals: [{ name: 'NAME' }],
  flags: [
    {
      name: 'before',
      type: 'integer',
      placeholder: 'N',
      help: 'the first offset to keep (required)',
    },
    ...FENCED_FLAGS,
  ],
  examples: ['bramble log trim audit --before 1000'],
  async run(context) {
    const { settings, positionals } = context;
    const name = positionals[0] as string;
    const before = settings.number('before');
    if (before === null) {
      throw wrongUsage('bramble log trim: --before N is required (the first offset to keep)');
    }
    const fence = readFence(context);
    return withClient(context, async (client) => {
      await withFence(context, client, fence, (options) => client.logs.trim(name, before, options));
      await confirm(context, { log: name, before }, `Trimmed log "${name}" before offset ${before}.`);
    });
  },
};
