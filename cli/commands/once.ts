/** `bramble once …`: jobs that run on one node per period. */

import type { JobInfo, JobOptions } from '../../core/index.ts';
import { CLIENT_COMMAND, CONNECTION_EXITS, withClient } from '../../host/connection/client.ts';
import { CLIENT_NAME_FLAG } from '../../host/connection/holder-name.ts';
import { confirm, printList } from '../../host/io/report.ts';
import type { Command, Context } from '../../host/parsing/command.ts';
import { compactDuration, parseLongDuration } from '../../host/parsing/durations.ts';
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
import { withFence } from '../fence.ts';
import { CMD_EXIT_NOTES } from './lock.ts';

const PERIOD_MS_MAX = 366 * 86_400_000;

export const ONCE: Command = {
  ...CLIENT_COMMAND,
  words: ['once'],
  summary: 'Run CMD on one node per period, such as a cron job',
  details: [
    'Start this command on every node. One node runs CMD, and the others wait. If CMD fails or its node dies, a waiting node runs it again, up to --attempts times in the period. A node that skips exits with 0; with --json it prints the reason. A run that receives a termination signal through bramble has failed, even if CMD exits with 0, unless you pass --finishes-work.',
    'A node waits for another run for the length of one period, and at least a minute. If that run has not ended by then, it says so. For a cluster that is unreachable at the start, it waits until its period is over, unless --timeout is set.',
    'The period is fixed at the start, from this node’s clock. Days begin at local midnight, weeks (7d) on Monday, and calendar months (1mo to 12mo) on their first day. If your timer fires by UTC, pass --time-zone UTC. A call up to a second early counts for the next period. A clock outside the years 2026 to 2099 is refused.',
    'CMD receives BRAMBLE_PERIOD, BRAMBLE_ATTEMPT, BRAMBLE_LOCK and BRAMBLE_TOKEN. If the job’s lock is lost, bramble terminates CMD and all its descendants.',
  ],
  positionals: [{ name: 'NAME' }],
  child: 'required',
  flags: [
    {
      name: 'every',
      type: 'text',
      placeholder: 'TIME',
      help: 'the length of a period, such as 15m, 1h, 1d or 1mo (required)',
      isFlagOnly: true,
    },
    {
      name: 'time-zone',
      type: 'text',
      placeholder: 'ZONE',
      help: 'the time zone of periods over 1h, such as Europe/Berlin (default: the job’s recorded zone unless that is UTC, or else this machine’s)',
    },
    {
      name: 'attempts',
      type: 'integer',
      placeholder: 'N',
      help: 'the maximum number of runs per period, across all nodes',
      default: '3',
    },
    { name: 'at-most-once', type: 'switch', help: 'never repeat a failed or interrupted run' },
    {
      name: 'overdue-after',
      type: 'text',
      placeholder: 'TIME',
      help: 'the job is overdue this long after its last success (default: 1.5 periods)',
      isFlagOnly: true,
    },
    {
      name: 'node',
      type: 'text',
      placeholder: 'NAME',
      help: 'the node name in once list (default: --client-name, or else the host name)',
    },
    { ...WAIT_FLAG, help: 'skip if another node’s run has not ended after this time' },
    TIME_LIMIT_FLAG,
    FINISHES_WORK_FLAG,
    JOB_TTL_FLAG,
    GRACE_FLAG,
    CLIENT_NAME_FLAG,
    ...CLIENT_FLAGS,
  ],
  exits: [...CONNECTION_EXITS, EXIT.lockLost],
  exitNotes: CMD_EXIT_NOTES,
  examples: [
    'bramble once backup --every 1d --time-zone Europe/Berlin -- ./backup.sh',
    'bramble once invoices --every 1mo --at-most-once -- ./send-invoices',
  ],
  async run(context) {
    const { settings } = context;
    const period = readPeriod(context);
    const ttlMs = readTtl(context);
    const options = {
      ...period,
      timeZone: settings.text('time-zone') ?? undefined,
      attempts: readAttempts(context),
      overdueAfterMs: readDurationMs(context, 'overdue-after'),
      node: settings.text('node') ?? settings.text('client-name') ?? undefined,
      waitMs: settings.number('wait') ?? undefined,
      ttlMs,
    };
    const limits = { graceMs: readGrace(context, ttlMs), timeLimitMs: readTimeLimit(context) };
    // Imported lazily: the wrapper process (job/wrapper.ts) also loads this file, and does not need that module.
    const { runOnce } = await import('../recipes/run-once.ts');
    return runOnce(context, options, limits);
  },
};

function readPeriod(context: Context): Pick<JobOptions, 'everyMs' | 'everyMonths'> {
  const text = context.settings.text('every') ?? '';
  const months = /^([1-9]|1[0-2]) ?(?:mo|months?)$/.exec(text)?.[1];
  if (months !== undefined) return { everyMonths: Number(months) };
  if (/mo|M|y$/.test(text))
    throw wrongUsage(
      `bramble once: --every must be a time such as 15m or 1d, or 1mo to 12mo for calendar months, not ${JSON.stringify(text)}`,
    );
  const everyMs = readDurationMs(context, 'every');
  if (everyMs === undefined) throw wrongUsage('bramble once: --every TIME is required, such as --every 1d');
  if (everyMs > PERIOD_MS_MAX) throw wrongUsage('bramble once: --every must be at most 366d');
  return { everyMs };
}

/** Reads a duration flag, such as `30s` or `7d`, in milliseconds. The duration must be a whole number of seconds. */
function readDurationMs({ settings }: Context, flag: string): number | undefined {
  const text = settings.text(flag);
  if (text === null) return undefined;
  const durationMs = parseLongDuration(text) ?? 0;
  if (durationMs > 0 && durationMs % 1_000 === 0) return durationMs;
  throw wrongUsage(
    `bramble once: --${flag} must be whole seconds with a unit, such as 30s, 15m, 1h or 7d, not ${JSON.stringify(text)}`,
  );
}

function readAttempts({ settings }: Context): number {
  const attempts = settings.number('attempts') as number;
  if (attempts === 0) throw wrongUsage('bramble once: --attempts must be at least 1');
  if (!settings.switch('at-most-once') || settings.outranks('attempts', 'at-most-once')) return attempts;
  if (attempts === 1 || settings.source('attempts') !== 'flag') return 1;
  throw wrongUsage('bramble once: --at-most-once and --attempts are mutually exclusive');
}

export const ONCE_LIST: Command = {
  ...CLIENT_COMMAND,
  words: ['once', 'list'],
  summary: 'List the periodic jobs with their last runs, or only the job NAME',
  details: [
    'A run is lost if its node died or lost the lock before recording a result. Times are in UTC.',
    'With --json, each line is {"job","everyMs","timeZone","lastRun","lastSuccessAt","overdueAt","overdue"}, with times in milliseconds since 1970. A job with calendar months also has "everyMonths".',
  ],
  positionals: [{ name: 'NAME', optional: true }],
  examples: ['bramble once list', 'bramble once list backup --json'],
  async run(context) {
    const [nameFilter] = context.positionals;
    return withClient(context, async (client) => {
      const jobs = (await client.jobs.list()).filter(
        ({ name }) => nameFilter === undefined || name === nameFilter,
      );
      await printList(context, jobs, {
        header: ['JOB', 'EVERY', 'NODE', 'STARTED', 'ATTEMPT', 'EXIT', 'STATUS'],
        row: jobRow,
        json: ({ name, ...job }) => ({ job: name, ...job }),
        empty: nameFilter === undefined ? 'No job has run.' : `Job "${nameFilter}" has not run.`,
      });
    });
  },
};

function jobRow({ name, everyMs, everyMonths, lastRun, overdue }: JobInfo): string[] {
  const { node, startedAt, attempt, exitCode, status } = lastRun;
  const started = new Date(startedAt).toJSON()?.replace(/\.\d+/, '') ?? '-';
  const state = overdue ? `${status}, overdue` : status;
  const every = everyMonths === undefined ? compactDuration(everyMs) : `${everyMonths}mo`;
  return [name, every, node, started, String(attempt), String(exitCode ?? '-'), state];
}

export const ONCE_DELETE: Command = {
  ...CLIENT_COMMAND,
  words: ['once', 'delete'],
  summary: 'Delete a periodic job’s history, so that it can run again',
  details: [
    'The job can then run again in the current period, and is no longer listed or reported as overdue. A running job cannot be deleted.',
  ],
  positionals: [{ name: 'NAME' }],
  examples: ['bramble once delete backup'],
  async run(context) {
    const name = context.positionals[0] as string;
    return withClient(context, async (client) => {
      await withFence(context, client, null, () => client.jobs.delete(name));
      await confirm(context, { job: name, deleted: true }, `Deleted job "${name}".`);
    });
  },
};
