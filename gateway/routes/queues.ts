/** Routes that observe and administer work queues. queue-workers.ts has those of their workers. */

import type { BatchProgress, ParkedJob } from 'bramble';
import * as z from 'zod';
import { isInScope } from '../access/access.ts';
import type { Reply } from '../http/messages.ts';
import { badRequest } from '../http/problem.ts';
import { decimal, duration, Signed as int64, Name, NonNegativeInteger } from '../http/schemas.ts';
import { validate } from '../http/validation.ts';
import type { Call } from '../routing/call.ts';
import { optionsBody, readOptions } from '../routing/json-body.ts';
import { json, type Route } from '../routing/route.ts';
import { LOG } from './logs.ts';
import { inPath, inQuery } from './parameters.ts';

/** The longest wait of one request. A client that wants to wait longer repeats it. */
export const WAIT_MS_MAX = 10_000;
const PAGE_JOBS_MAX = 1_000;

export const QUEUE_PATH = '/v1/queues/{log}/{queue}';
export const QUEUE = inPath('queue', Name, 'The name of the queue.');

const LOG_FILTER = inQuery('log', Name, 'Only the queues of this log.', { scopeKind: 'name' });
const FROM = inQuery(
  'from',
  decimal(NonNegativeInteger),
  'The batch’s first offset; by default that of the oldest retained or unfinished job.',
);
const TO = inQuery('to', decimal(NonNegativeInteger), 'The offset after its last; by default the log’s end.');
const WAIT = inQuery('wait', duration(), 'How long to wait for its end: `0s` by default, and `10s` at most.');
const SKIP = inQuery('skip', decimal(NonNegativeInteger), 'Omit this many entries at the beginning.');

const text = z.string();
export const Queue = z
  .object({
    log: text,
    name: text,
    state: text.describe('`ok`, or a gap: `trimmed`, `log-replaced` or `log-deleted`.'),
    problem: text
      .nullable()
      .describe(
        '`too-many-delayed` if no new job starts for that reason. `/v1/services` also reports `stalled`.',
      ),
    throttled: z
      .boolean()
      .optional()
      .describe('Present and true while it starts one job per second because its jobs fail.'),
    waiting: int64,
    delayed: int64.describe('The waiting jobs whose retry is not due yet.'),
    running: int64,
    suspects: int64.describe('The jobs that must run alone, because they may have killed their workers.'),
    parked: int64,
    workers: z.array(
      z
        .object({
          name: text,
          token: int64,
          jobs: z.array(z.object({ offset: int64, attempt: int64 }).meta({ id: 'RunningJob' })),
        })
        .meta({ id: 'QueueWorker' }),
    ),
  })
  .meta({ id: 'Queue' });
const Queues = z.array(Queue);

const Progress = z
  .object({
    from: int64,
    to: int64,
    total: int64,
    waiting: int64,
    running: int64,
    parked: int64,
    skipped: int64.optional().describe('The records that never ran, because the queue began after them.'),
    workers: int64,
  })
  .meta({ id: 'BatchProgress' });

export const Parked = z
  .object({
    offset: int64,
    count: int64.describe('1, or the number of records in a skipped gap.'),
    cause: text.describe('`failed`, `lost`, `trimmed` or `log-replaced`.'),
    attempts: int64,
    exitCode: int64.nullable(),
    error: text,
    worker: text,
  })
  .meta({ id: 'ParkedJob' });
const ParkedJobs = z
  .object({
    jobs: z.array(Parked),
    next: int64.nullable().describe('Pass it as `skip` for the next page. Null on the last page.'),
  })
  .meta({ id: 'ParkedJobs' });

const Selection = z
  .strictObject(
    {
      offsets: z.array(NonNegativeInteger, 'an array of offsets').optional(),
      all: z.boolean('true or false').optional().describe('All parked jobs, in place of `offsets`.'),
    },
    'an object',
  )
  .meta({ id: 'JobSelection' });
/** The offsets are validated one by one, because a schema would collect an issue for each that is invalid. */
const SelectionOutline = Selection.extend({
  offsets: z.array(z.unknown(), 'an array of offsets').optional(),
});
const Retried = z
  .object({
    count: int64,
    gone: int64.describe('The jobs that stay parked, because their records are gone.'),
  })
  .meta({ id: 'RetriedJobs' });
const Dropped = z.object({ count: int64 }).meta({ id: 'DroppedJobs' });
const Deleted = z.object({ log: text, name: text }).meta({ id: 'DeletedQueue' });

export const namesOf = (call: Call): [log: string, name: string] => [
  call.required(LOG),
  call.required(QUEUE),
];

async function list(call: Call): Promise<Reply> {
  const queues = await call.client.queues.list(call.get(LOG_FILTER));
  // Parsing drops the fields that the schema does not declare.
  return json(Queues, Queues.parse(queues.filter(({ log }) => isInScope(call.principal, log))));
}

async function progress(call: Call): Promise<Reply> {
  const { clock } = call.parts;
  const first = Promise.withResolvers<void>();
  const expired = Promise.withResolvers<void>();
  const timer = clock.after(Math.min(WAIT_MS_MAX, call.get(WAIT) ?? 0), expired.resolve);
  const responded = new AbortController();
  let latest: BatchProgress | undefined;
  const ended = call.client.queues.wait(...namesOf(call), {
    from: call.get(FROM),
    to: call.get(TO),
    signal: AbortSignal.any([call.request.signal, responded.signal]),
    onProgress: (current) => {
      latest = current;
      first.resolve();
    },
    // The library would wait through an outage. The client should rather try another gateway.
    onOutage: (error) => responded.abort(error),
  });
  try {
    const result = await Promise.race([ended, first.promise.then(() => expired.promise)]);
    const body = Progress.parse(result ?? latest);
    return json(Progress, body, { status: body.waiting + body.running === 0 ? 200 : 202 });
  } finally {
    timer.cancel();
    responded.abort();
  }
}

async function listParked(call: Call): Promise<Reply> {
  const skip = call.get(SKIP) ?? 0;
  const jobs: ParkedJob[] = [];
  let seen = 0;
  for await (const job of call.client.queues.parked(...namesOf(call))) {
    call.request.signal.throwIfAborted();
    if (jobs.length === PAGE_JOBS_MAX) return json(ParkedJobs, ParkedJobs.parse({ jobs, next: seen }));
    if (seen++ >= skip) jobs.push(job);
  }
  return json(ParkedJobs, ParkedJobs.parse({ jobs, next: null }));
}

function selectionOf(call: Call): number[] | 'all' {
  const { offsets, all = false } = readOptions(call, SelectionOutline);
  if (all === (offsets !== undefined)) throw badRequest('Give "offsets" or "all":true, but not both');
  return offsets?.map((offset) => validate(NonNegativeInteger, offset, 'An offset')) ?? 'all';
}

async function deleteQueue(call: Call): Promise<Reply> {
  const [log, name] = namesOf(call);
  await call.client.queues.delete(log, name);
  call.audited = { type: 'delete-queue', log, queue: name };
  return json(Deleted, { log, name });
}

const ON_PARKED = {
  method: 'POST',
  right: 'write',
  parameters: [LOG, QUEUE],
  body: optionsBody(Selection),
} as const;

export const QUEUE_ROUTES: readonly Route[] = [
  {
    id: 'listQueues',
    method: 'GET',
    path: '/v1/queues',
    summary: 'List the work queues, with their jobs and workers',
    details: 'Lists only those in the API token’s scope. A queue belongs to the scope of its log.',
    right: 'read',
    parameters: [LOG_FILTER],
    responses: { 200: { help: 'The queues, sorted by log and name', schema: Queues } },
    run: list,
  },
  {
    id: 'getBatchProgress',
    method: 'GET',
    path: `${QUEUE_PATH}/progress`,
    summary: 'Get the progress of a batch of jobs, or wait for its end',
    details: 'After 202, repeat the request with the `to` of the response, so that later jobs do not count.',
    right: 'read',
    parameters: [LOG, QUEUE, FROM, TO, WAIT],
    responses: {
      200: { help: 'Each job is committed or parked', schema: Progress },
      202: { help: 'Some jobs are waiting or running', schema: Progress },
    },
    run: progress,
  },
  {
    id: 'listParkedJobs',
    method: 'GET',
    path: `${QUEUE_PATH}/parked`,
    summary: 'List the parked jobs of a queue',
    details: `A page has up to ${PAGE_JOBS_MAX} entries.`,
    right: 'read',
    parameters: [LOG, QUEUE, SKIP],
    responses: { 200: { help: 'One page', schema: ParkedJobs } },
    run: listParked,
  },
  {
    ...ON_PARKED,
    id: 'retryParkedJobs',
    path: `${QUEUE_PATH}/parked/retry`,
    summary: 'Return parked jobs to their queue',
    details: 'Their attempts count from 1 again. 404: an offset is not parked.',
    responses: { 200: { help: 'The number of jobs', schema: Retried } },
    run: async (call) => json(Retried, await call.client.queues.retry(...namesOf(call), selectionOf(call))),
  },
  {
    ...ON_PARKED,
    id: 'dropParkedJobs',
    path: `${QUEUE_PATH}/parked/drop`,
    summary: 'Give up parked jobs',
    details: 'Their records stay in the log. 404: an offset is not parked.',
    responses: { 200: { help: 'The number of jobs', schema: Dropped } },
    run: async (call) => json(Dropped, await call.client.queues.drop(...namesOf(call), selectionOf(call))),
  },
  {
    id: 'deleteQueue',
    method: 'DELETE',
    path: QUEUE_PATH,
    summary: 'Delete a queue’s position and its parked jobs',
    details: 'The log stays, so a new worker starts again. 409: the queue has workers.',
    // As for a log: it deletes the log of parked jobs.
    right: 'administer',
    parameters: [LOG, QUEUE],
    responses: { 200: { help: 'The queue', schema: Deleted } },
    run: deleteQueue,
  },
];
