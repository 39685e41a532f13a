/** `bramble work …`: queues whose workers share the records of a log. */

import { escapeControls } from '../../core/base/printable.ts';
import type { ParkedJob } from '../../core/index.ts';
import { CLIENT_COMMAND, CONNECTION_EXITS, withClient } from '../../host/connection/client.ts';
import { CLIENT_NAME_FLAG } from '../../host/connection/holder-name.ts';
import { confirm, notice, printList } from '../../host/io/report.ts';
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
import { withFence } from '../fence.ts';
import { errorLine } from '../recipes/error-line.ts';

const CONCURRENCY_MAX = 256;
const ATTEMPTS_MAX = 1_000_000;
const RETRY_DELAY_MS_MAX = 86_400_000;
/** How much of an error's line the table of parked jobs shows. */
const ERROR_COLUMN_CHARACTERS = 100;

const NAME_FLAG: Flag = {
  name: 'name',
  type: 'text',
  placeholder: 'NAME',
  help: 'the queue’s name, which all its workers share (required)',
  isFlagOnly: true,
};

const QUEUE_COMMAND = {
  ...CLIENT_COMMAND,
  positionals: [{ name: 'LOG' }],
  flags: [NAME_FLAG, ...CLIENT_FLAGS],
} as const;

function readQueue({ command, settings, positionals }: Context): { log: string; name: string } {
  const name = settings.text('name');
  if (name === null) throw wrongUsage(`${commandName(command)}: --name NAME is required (the queue’s name)`);
  return { log: positionals[0] as string, name };
}

function readCount({ settings }: Context, flag: string, max: number): number {
  const count = settings.number(flag) as number;
  if (count >= 1 && count <= max) return count;
  throw wrongUsage(`bramble work: --${flag} must be 1 to ${max}, not ${count}`);
}

const WORK: Command = {
  ...QUEUE_COMMAND,
  words: ['work'],
  summary: 'Run CMD for the records of a log, shared among workers',
  details: [
    'Start this command on every node. Each record is a job, which one worker at a time runs. CMD receives the record on stdin, and BRAMBLE_LOG, BRAMBLE_OFFSET, BRAMBLE_QUEUE, BRAMBLE_ATTEMPT, BRAMBLE_LOCK and BRAMBLE_TOKEN. When it exits with 0, the job is done; with --json bramble then prints {"log","queue","offset","attempt"}.',
    'A job runs at least once, and its result is committed exactly once. With --results, that result is CMD’s stdout, as one record. Empty output adds no record, and more than 1,023 KiB fails the attempt. A worker whose --results or --tag differs from a running one’s exits with 78 before its first job.',
    'With --tag, every job adds a record, which begins with LOG/NAME/OFFSET and a tab. bramble work wait --print then prints the results in the order of their jobs.',
    'After CMD has exited with 0, bramble waits up to 5 s for background processes to close its output. With --results, the attempt fails if one still has its stdout, because the result may be incomplete.',
    'A failed job is retried after a delay, preferably on another worker, and parked after --attempts. If a worker dies, is suspended or loses its lock, another one runs its jobs. A termination signal is passed to CMD, and its job returns to the queue without using an attempt, even if CMD exits with 0, unless you pass --finishes-work.',
    'If the cluster is unreachable at the start, bramble says so and waits for it, unless --timeout is set. It exits with 5 after --wait.',
  ],
  child: 'required',
  flags: [
    NAME_FLAG,
    {
      name: 'concurrency',
      type: 'integer',
      placeholder: 'N',
      help: 'how many jobs this worker runs at once',
      default: '1',
    },
    {
      name: 'results',
      type: 'text',
      placeholder: 'LOG',
      help: 'append each job’s stdout to this log, which is created if necessary',
      isFlagOnly: true,
    },
    {
      name: 'tag',
      type: 'switch',
      help: 'begin each result with its job’s log, queue and offset',
      isFlagOnly: true,
    },
    {
      name: 'attempts',
      type: 'integer',
      placeholder: 'N',
      help: 'park a job after this many attempts, across all workers',
      default: '3',
    },
    {
      name: 'retry-delay',
      type: 'duration',
      placeholder: 'TIME',
      help: 'the delay before a failed job’s second attempt; it then doubles',
      default: '1s',
    },
    {
      name: 'from',
      type: 'text',
      placeholder: 'start|end',
      help: 'where a new queue begins (default: start)',
      isFlagOnly: true,
    },
    { name: 'no-follow', type: 'switch', help: 'exit when every job is done or parked', isFlagOnly: true },
    {
      name: 'skip-gaps',
      type: 'switch',
      help: 'continue with a warning if unclaimed records were trimmed, or the log was recreated',
    },
    {
      ...WAIT_FLAG,
      help: 'how long to wait for the cluster at the start (default: 2m with --no-follow, or else no limit)',
      isFlagOnly: true,
    },
    { ...TIME_LIMIT_FLAG, help: 'terminate CMD after this time, and fail the attempt with exit code 124' },
    FINISHES_WORK_FLAG,
    JOB_TTL_FLAG,
    GRACE_FLAG,
    CLIENT_NAME_FLAG,
    ...CLIENT_FLAGS,
  ],
  exits: [...CONNECTION_EXITS, EXIT.lockLost],
  exitNotes: ['A failed job does not end the worker. 127: CMD was not found; 126: it cannot be run.'],
  examples: [
    'bramble work frames --name render -- ./render.sh',
    'bramble work files --name hash --concurrency 4 --results hashes --tag --no-follow -- sh -c \'sha256sum "$(cat)"\'',
  ],
  async run(context) {
    const { settings } = context;
    const from = settings.text('from') ?? 'start';
    if (from !== 'start' && from !== 'end')
      throw wrongUsage(`bramble work: --from must be start or end, not ${JSON.stringify(from)}`);
    const retryDelayMs = Math.round(settings.number('retry-delay') as number);
    if (retryDelayMs > RETRY_DELAY_MS_MAX)
      throw wrongUsage('bramble work: --retry-delay must be at most 24h');
    if (settings.switch('tag') && settings.text('results') === null)
      throw wrongUsage('bramble work: --tag needs --results LOG');
    const ttlMs = readTtl(context);
    const plan = {
      ...readQueue(context),
      results: settings.text('results'),
      isTagged: settings.switch('tag'),
      skipGaps: settings.switch('skip-gaps'),
      timeLimitMs: readTimeLimit(context),
      graceMs: readGrace(context, ttlMs),
      options: {
        concurrency: readCount(context, 'concurrency', CONCURRENCY_MAX),
        attempts: readCount(context, 'attempts', ATTEMPTS_MAX),
        retryDelayMs,
        from,
        follow: !settings.switch('no-follow'),
        waitMs: settings.number('wait') ?? undefined,
        ttlMs,
      },
    } as const;
    // Imported lazily: the wrapper process (job/wrapper.ts) also loads this file, and does not need that module.
    const { runWorker } = await import('../recipes/run-worker.ts');
    return runWorker(context, plan);
  },
};

const WORK_LIST: Command = {
  ...CLIENT_COMMAND,
  words: ['work', 'list'],
  summary: 'List the queues of all logs or of LOG, with their jobs',
  details: [
    'WAITING includes the failed jobs that wait for their retry. STATE is ok, a gap (trimmed, log-replaced or log-deleted), or a problem. too-many-delayed means that 1,000 jobs wait for their retry, so no new one starts. stalled means that a job is due and a worker has none, but nothing happened during the 3 s for which this command then watches.',
    'With --json, each line is {"log","queue","lock","offset","waiting","delayed","running","suspects","parked","state","problem","workers"}, plus "throttled" while the queue starts one job per second because its jobs fail. Each worker has its name and its jobs.',
  ],
  positionals: [{ name: 'LOG', optional: true }],
  examples: ['bramble work list frames'],
  async run(context) {
    const [logFilter] = context.positionals;
    return withClient(context, async (client) => {
      const queues = await client.queues.list(logFilter, { detectStalls: true });
      await printList(context, queues, {
        header: ['LOG', 'QUEUE', 'WAITING', 'RUNNING', 'PARKED', 'WORKERS', 'STATE'],
        row: ({ log, name, waiting, running, parked, workers, state, problem }) =>
          [
            log,
            name,
            waiting,
            running,
            parked,
            workers.length,
            state === 'ok' ? (problem ?? state) : state,
          ].map(String),
        json: ({ log, name, ...rest }) => ({ log, queue: name, ...rest }),
        empty: logFilter === undefined ? 'No log has queues.' : `Log "${logFilter}" has no queues.`,
      });
      for (const { log, name } of queues.filter(({ throttled }) => throttled))
        notice(context, `Queue "${name}" of "${log}" starts one job per second because its jobs fail.`);
    });
  },
};

const WORK_WAIT: Command = {
  ...QUEUE_COMMAND,
  words: ['work', 'wait'],
  summary: 'Wait until the records now in the log are done or parked',
  details: [
    'A terminal shows a progress bar. The command also waits if the queue has no worker yet, and through outages. With --json, it finally prints {"log","queue","from","to","total","parked"}, plus "skipped" if the queue began after the batch’s first record.',
    'With --print, it instead prints what each job wrote to stdout, in the order of the jobs, once the batch has ended. The workers need --results and --tag. With --json, each line is then {"log","offset","data","queue"}, as for bramble read, with the job’s offset.',
  ],
  flags: [
    NAME_FLAG,
    {
      name: 'from',
      type: 'integer',
      placeholder: 'OFFSET',
      help: 'the batch’s first record; earlier jobs do not count, even if they are parked',
      isFlagOnly: true,
    },
    {
      name: 'print',
      type: 'text',
      placeholder: 'RESULTS',
      help: 'print the batch’s results from this log, in the order of their jobs',
      isFlagOnly: true,
    },
    ...CLIENT_FLAGS,
  ],
  exits: [EXIT.no, ...CONNECTION_EXITS],
  exitNotes: ['1: a job of the batch is parked, is older than the queue, or has no result for --print.'],
  examples: [
    'bramble work wait frames --name render',
    'bramble work wait frames --name render --from 240',
    'bramble work wait files --name hash --print hashes',
  ],
  async run(context) {
    const queue = readQueue(context);
    const { waitForBatch } = await import('../recipes/wait-for-batch.ts');
    return waitForBatch(context, {
      ...queue,
      from: context.settings.number('from') ?? undefined,
      results: context.settings.text('print'),
    });
  },
};

function parkedRow({ offset, count, cause, attempts, exitCode, worker, error }: ParkedJob): string[] {
  const line = escapeControls(errorLine(error).replaceAll('\t', ' '));
  return [
    count === 1 ? String(offset) : `${offset}-${offset + count - 1}`,
    escapeControls(cause),
    String(attempts),
    String(exitCode ?? '-'),
    escapeControls(worker) || '-',
    line.length > ERROR_COLUMN_CHARACTERS ? `${line.slice(0, ERROR_COLUMN_CHARACTERS)}…` : line || '-',
  ];
}

const WORK_PARKED: Command = {
  ...QUEUE_COMMAND,
  words: ['work', 'parked'],
  summary: 'List a queue’s parked jobs, with their errors',
  details: [
    'CAUSE is failed, lost (the worker died), trimmed or log-replaced. ERROR is the last line of CMD’s stderr, or the message before a stack trace.',
    'With --json, each line is {"offset","count","cause","attempts","exitCode","error","worker"}, and "error" has the last 2,000 characters.',
  ],
  examples: ['bramble work parked frames --name render'],
  async run(context) {
    const { log, name } = readQueue(context);
    return withClient(context, async (client) => {
      const rows: string[][] = [];
      for await (const job of client.queues.parked(log, name)) {
        if (context.settings.switch('json')) await context.output.json(job);
        else rows.push(parkedRow(job));
      }
      await printList(context, rows, {
        header: ['OFFSET', 'CAUSE', 'ATTEMPTS', 'EXIT', 'WORKER', 'ERROR'],
        row: (row) => row,
        json: (row) => row,
        empty: `Queue "${name}" of "${log}" has no parked jobs.`,
      });
    });
  },
};

const UNPARK_COMMAND = {
  ...CLIENT_COMMAND,
  positionals: [{ name: 'LOG' }, { name: 'OFFSET', optional: true, isRepeated: true }],
  flags: [
    NAME_FLAG,
    { name: 'all', type: 'switch', help: 'all parked jobs', isFlagOnly: true },
    ...CLIENT_FLAGS,
  ],
} as const;

function readOffsets({ command, settings, positionals }: Context): readonly number[] | 'all' {
  const texts = positionals.slice(1);
  if (settings.switch('all') === texts.length > 0)
    throw wrongUsage(`${commandName(command)}: pass either the offsets of parked jobs or --all`);
  if (texts.length === 0) return 'all';
  return texts.map((text) => {
    if (/^\d{1,15}$/.test(text)) return Number(text);
    throw wrongUsage(
      `${commandName(command)}: ${JSON.stringify(text)} is not an offset; for a gap, pass its first offset`,
    );
  });
}

const jobs = (count: number): string => (count === 1 ? '1 job' : `${count} jobs`);

const WORK_RETRY: Command = {
  ...UNPARK_COMMAND,
  words: ['work', 'retry'],
  summary: 'Return parked jobs to the queue, with all their attempts',
  exits: [EXIT.no, ...CONNECTION_EXITS],
  exitNotes: ['1: a job stays parked, because its record no longer exists.'],
  examples: [
    'bramble work retry frames 17 42 --name render',
    'bramble work retry frames --all --name render',
  ],
  async run(context) {
    const { log, name } = readQueue(context);
    const offsets = readOffsets(context);
    return withClient(context, async (client) => {
      const { count, gone } = await withFence(context, client, null, () =>
        client.queues.retry(log, name, offsets),
      );
      await confirm(
        context,
        { log, queue: name, retried: count, gone },
        `Returned ${jobs(count)} to queue "${name}".`,
      );
      if (gone === 0) return EXIT.fine;
      context.output.message(
        `Cannot retry ${jobs(gone)} whose records no longer exist; bramble work drop removes them`,
      );
      return EXIT.no;
    });
  },
};

const WORK_DROP: Command = {
  ...UNPARK_COMMAND,
  words: ['work', 'drop'],
  summary: 'Give up parked jobs; their records stay in the log',
  examples: ['bramble work drop frames 17 --name render'],
  async run(context) {
    const { log, name } = readQueue(context);
    const offsets = readOffsets(context);
    return withClient(context, async (client) => {
      const { count } = await withFence(context, client, null, () => client.queues.drop(log, name, offsets));
      await confirm(
        context,
        { log, queue: name, dropped: count },
        `Dropped ${jobs(count)} of queue "${name}".`,
      );
    });
  },
};

const WORK_DELETE: Command = {
  ...QUEUE_COMMAND,
  words: ['work', 'delete'],
  summary: 'Delete a queue that has no workers, with its parked jobs',
  details: ['The log and the results stay. A new queue of this name runs all records again.'],
  examples: ['bramble work delete frames --name render'],
  async run(context) {
    const { log, name } = readQueue(context);
    return withClient(context, async (client) => {
      await withFence(context, client, null, () => client.queues.delete(log, name));
      await confirm(context, { log, queue: name, deleted: true }, `Deleted queue "${name}" of "${log}".`);
    });
  },
};

export const WORK_COMMANDS = [WORK, WORK_LIST, WORK_WAIT, WORK_PARKED, WORK_RETRY, WORK_DROP, WORK_DELETE];
