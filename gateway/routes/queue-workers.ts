/**
 * The routes of a work queue's workers. Each is one of the library's steps.
 *
 * Invariant: a gateway needs nothing from a worker's earlier requests. Its claims belong to its named lease, so they end
 * with that lease, and any request may go to any gateway.
 */

import { CODES, type Lease as LeaseState, type QueueSteps, RefusedError } from 'bramble';
import * as z from 'zod';
import { parseLongDuration } from '../../host/parsing/durations.ts';
import { checkRight } from '../access/access.ts';
import type { Reply } from '../http/messages.ts';
import { asIndefinite, problemOf, refused } from '../http/problem.ts';
import {
  duration,
  LockTtlMs,
  LogEntry,
  NonNegativeInteger,
  PositiveInteger,
  ProblemDetails,
  ReleasedLease,
  Signed,
  Text,
  Write,
} from '../http/schemas.ts';
import type { Call } from '../routing/call.ts';
import { optionsBody, readOptions } from '../routing/json-body.ts';
import { json, type Route } from '../routing/route.ts';
import { HELD_OR_WAITING, LEASE, leaseReply } from './leases.ts';
import { idBefore } from './log-reads.ts';
import { LOG } from './logs.ts';
import {
  CLIENT,
  holderOptions,
  IDEMPOTENCY_PARAMETERS,
  idempotencyOptions,
  inPath,
  inQuery,
  withinLeaseLimits,
} from './parameters.ts';
import { namesOf, Parked, QUEUE, QUEUE_PATH, WAIT_MS_MAX } from './queues.ts';
import { keysWritten, parseWrites, rethrowCountRefusal, WRITES_BYTES_MAX } from './transactions.ts';

const TTL_DEFAULT_MS = 10_000;
const WORKER_PATH = `${QUEUE_PATH}/workers/{lease}`;
const CLAIM_PATH = `${QUEUE_PATH}/claims/{claim}`;

const CLAIM_FORM = 'the `claim` of a job';
const CLAIM = inPath(
  'claim',
  Text.regex(/^[0-9]{1,15}(\.[0-9]{1,15}){3}$/, CLAIM_FORM),
  'The `claim` of the job.',
);
const TTL = inQuery(
  'ttl',
  duration(LockTtlMs, parseLongDuration),
  'How long the worker keeps its jobs after its last renewal; `10s` by default.',
);
const FROM = inQuery(
  'from',
  z.enum(['start', 'end'], '"start" or "end"'),
  'Where a new queue begins in its log: `start` (the default) or `end`.',
);

const HOST = inQuery('host', Text, 'The worker’s machine, which listings show after its name.');

const flag = z.boolean('true or false');
const options = <Shape extends z.ZodRawShape>(id: string, shape: Shape) =>
  z.strictObject(shape, 'an object').partial().meta({ id });

const ClaimOptions = options('ClaimOptions', {
  slot: NonNegativeInteger.max(255, 'at most 255').describe(
    'A worker that runs N jobs at once uses the worker slots 0 to N − 1. The default is 0.',
  ),
  waitMs: NonNegativeInteger.describe(
    'How long to wait for a job: at most, and by default, 10 s or half the TTL.',
  ),
  attempts: PositiveInteger.describe('A job is parked after this many attempts; 3 by default.'),
  follow: flag.describe('If false, the state is `drained` once all jobs have ended.'),
  confirm: flag.describe(
    'If a job arrives during the wait, respond with `waiting`, so that the next request claims it. A worker that has frozen meanwhile then costs the job no attempt.',
  ),
  skipGaps: flag.describe('Park records that were trimmed or replaced, and continue, instead of failing.'),
});
const Claimed = z
  .object({
    state: z.enum(['claimed', 'waiting', 'drained']).meta({ id: 'ClaimState' }),
    claim: Text.optional().describe('Identifies this attempt in the request that ends it.'),
    attempt: Signed.optional().describe('Counts from 1.'),
    record: LogEntry.optional(),
    recordId: Text.optional().describe('The record’s id as an event, which also identifies the log.'),
    gaps: z.array(ProblemDetails).optional().describe('The gaps that this request has skipped.'),
    parked: z
      .array(Parked)
      .optional()
      .describe(
        'The jobs that this request has parked, because their workers died or their records are gone.',
      ),
  })
  .meta({ id: 'Claim' });

const Completion = options('Completion', { writes: z.array(Write) });
/** `parseWrites` validates each write, with a clearer message. */
const CompletionOutline = z.strictObject(
  { writes: z.array(z.unknown(), 'an array').optional() },
  'an object',
);
const Ended = z.object({ claim: Text }).meta({ id: 'EndedClaim' });

const Failure = options('Failure', {
  error: Text.describe('Why the job failed. A parked job keeps the end of it.'),
  exitCode: Signed.nullable(),
  retryDelayMs: NonNegativeInteger.describe(
    'The delay before the first retry; 1000 by default. It then grows.',
  ),
  failures: NonNegativeInteger.describe('The number in the worker’s previous response; 0 after a success.'),
});
const Failed = z
  .object({
    parked: z.boolean(),
    failures: Signed,
    pauseMs: Signed.describe(
      'Pause this long before the next claim, so that a broken worker parks few jobs.',
    ),
  })
  .meta({ id: 'FailedClaim' });

const stepsOf = (call: Call): QueueSteps => call.client.queues.steps(...namesOf(call));

async function join(call: Call): Promise<Reply> {
  const { leases } = call.client;
  const steps = stepsOf(call);
  const lease = call.required(LEASE);
  const holder = holderOptions(call);
  // A wrong name is refused before the lease exists.
  await call.client.read(call.required(LOG), { limit: 0 });
  const ttlMs = call.get(TTL) ?? TTL_DEFAULT_MS;
  const how = { lease, once: true, slots: steps.slots, ttlMs, waitMs: 0, ...holder };
  const state = await withinLeaseLimits(call, lease, () => leases.acquire(steps.lock, how), ttlMs);
  const name = [holder.holder, call.get(HOST)].filter(Boolean).join('@');
  if (state.token !== null)
    await steps.join(state.token, { from: call.get(FROM), holder: name }).catch((error: unknown) => {
      // The lease remains, so that the client can repeat the request.
      throw asIndefinite(error);
    });
  return leaseReply(state);
}

function trackedJoin(call: Call): Promise<Reply> {
  const { signal, halfClosed } = call.request;
  const isDisconnected = (): boolean => signal.aborted || halfClosed.aborted;
  // A token at its limit of keys cannot create a queue. The queues that it has keep working.
  const position = `_bramble/queues/${namesOf(call).join('@')}@position`;
  const joining = call.withinLimit('keys', [position], () => join(call));
  return call.parts.leaseAcquires.track(call.required(LEASE), isDisconnected, joining);
}

/** Renews the worker's lease. Throws if it has ended, or is not one of this queue's. */
async function renew(call: Call, steps: QueueSteps): Promise<LeaseState> {
  const state = await call.client.leases.renew(call.required(LEASE), holderOptions(call));
  if (state.lock === steps.lock) return state;
  throw refused(CODES.badRequest, 'lease-of-another-lock', 'The lease is not that of a worker of this queue');
}

async function claim(call: Call): Promise<Reply> {
  checkRight(call.principal, 'read', ', so it cannot receive jobs');
  const { waitMs = WAIT_MS_MAX, skipGaps, ...rest } = readOptions(call, ClaimOptions);
  const steps = stepsOf(call);
  const worker = `${steps.lock} ${call.required(LEASE)} ${holderOptions(call).holder}`;
  const { token, ttlMs, isDeferred } = await call.parts.workerRenewals.renewSoon(worker, () =>
    renew(call, steps),
  );
  if (token === null)
    throw refused(CODES.notHolder, 'token-not-current', 'The worker has not joined the queue');
  const { signal, halfClosed } = call.request;
  const gaps: z.output<typeof ProblemDetails>[] = [];
  const parked: z.output<typeof Parked>[] = [];
  const outcome = await steps
    .claim(token, {
      ...rest,
      // An idle worker then needs no renewals of its own.
      waitMs: Math.min(waitMs, WAIT_MS_MAX, Math.floor(ttlMs / 2)),
      // A worker that has died must not get a job, which would lose an attempt.
      signal: AbortSignal.any([signal, halfClosed]),
      // Reserved jobs have keys, which would take the room that the API token has for its results.
      reserve: !call.parts.limiter.hasLimit(call.principal, 'keys'),
      onParked: (job) => void parked.push(job),
      onGap: skipGaps ? (error) => void gaps.push(problemOf(error).body) : undefined,
    })
    .catch(async (error: unknown) => {
      if (halfClosed.aborted && error === halfClosed.reason) return { type: 'timeout' } as const;
      // If the lease has ended, the renewal says so.
      if (isDeferred && error instanceof RefusedError) await renew(call, steps);
      throw error;
    });
  const events = { ...(gaps.length > 0 && { gaps }), ...(parked.length > 0 && { parked }) };
  if (outcome.type === 'drained') return json(Claimed, { state: 'drained', ...events });
  if (outcome.type === 'timeout') return json(Claimed, { state: 'waiting', ...events }, { status: 202 });
  const { attempt, record } = outcome;
  return json(Claimed, {
    state: 'claimed',
    claim: outcome.claim,
    attempt,
    record: record.toJSON(),
    recordId: idBefore(record.cursor),
    ...events,
  });
}

async function complete(call: Call): Promise<Reply> {
  const { writes = [] } = readOptions(call, CompletionOutline);
  const parsed = parseWrites(call, writes, 0);
  const once = idempotencyOptions(call);
  await call.withinLimit('keys', keysWritten(parsed), () =>
    stepsOf(call)
      .complete(call.required(CLAIM), parsed, once)
      .catch((error: unknown) => rethrowCountRefusal(error, parsed)),
  );
  return json(Ended, { claim: call.required(CLAIM) });
}

async function fail(call: Call): Promise<Reply> {
  return json(Failed, await stepsOf(call).fail(call.required(CLAIM), readOptions(call, Failure)));
}

async function giveBack(call: Call): Promise<Reply> {
  await stepsOf(call).giveBack(call.required(CLAIM));
  return json(Ended, { claim: call.required(CLAIM) });
}

async function leave(call: Call): Promise<Reply> {
  const lease = call.required(LEASE);
  const steps = stepsOf(call);
  await call.parts.leaseAcquires.waitForAbandoned(lease);
  const { token } = await renew(call, steps);
  if (token !== null) await steps.leave(token);
  await call.client.leases.release(lease).catch((error: unknown) => {
    if (!(error instanceof RefusedError && error.reason === 'lease-ended')) throw asIndefinite(error);
  });
  return json(ReleasedLease, { lease });
}

const LATE =
  '409: the worker’s lease has ended, so the job may be another worker’s. 412: the attempt has already ended';

export const WORKER_ROUTES: readonly Route[] = [
  {
    id: 'joinQueue',
    method: 'PUT',
    path: WORKER_PATH,
    summary: 'Join a work queue as a worker',
    details:
      'The first worker creates the queue. A worker is a lease: while a job runs, renew it with `POST /v1/leases/{lease}`. If it ends, its jobs lose an attempt and go to other workers; join again with a new lease. After 202, repeat the request.',
    right: 'write',
    parameters: [LOG, QUEUE, LEASE, TTL, FROM, HOST, CLIENT],
    isIdempotent: true,
    isAcquire: true,
    responses: HELD_OR_WAITING,
    run: trackedJoin,
  },
  {
    id: 'claimJob',
    method: 'POST',
    path: `${WORKER_PATH}/claim`,
    summary: 'Wait for a job, and claim it',
    details:
      'It renews the lease, and needs the right `read` too. Until its attempt ends, a worker slot gets the same job again, so repeat the request at any gateway if the response is lost. 409: the lease has ended. 404 or 410: the log has a gap.',
    right: 'write',
    parameters: [LOG, QUEUE, LEASE, CLIENT],
    isIdempotent: true,
    body: optionsBody(ClaimOptions),
    responses: {
      200: { help: 'The state is `claimed`, with a job, or `drained`', schema: Claimed },
      202: { help: 'The state is `waiting`; repeat the request', schema: Claimed },
    },
    run: claim,
  },
  {
    id: 'completeJob',
    method: 'POST',
    path: `${CLAIM_PATH}/complete`,
    summary: 'Complete a job, and commit its writes exactly once',
    details: `The writes and the completion are one transaction. If a write is refused, the job stays claimed. ${LATE}, or a write’s condition is false.`,
    right: 'write',
    parameters: [LOG, QUEUE, CLAIM, ...IDEMPOTENCY_PARAMETERS],
    body: optionsBody(Completion, WRITES_BYTES_MAX),
    responses: { 200: { help: 'The job is committed', schema: Ended } },
    run: complete,
  },
  {
    id: 'failJob',
    method: 'POST',
    path: `${CLAIM_PATH}/fail`,
    summary: 'Report that an attempt has failed',
    details: `The job is retried after a delay, or parked after its last attempt. ${LATE}.`,
    right: 'write',
    parameters: [LOG, QUEUE, CLAIM],
    body: optionsBody(Failure),
    responses: { 200: { help: 'What follows for the job and the worker', schema: Failed } },
    run: fail,
  },
  {
    id: 'giveBackJob',
    method: 'DELETE',
    path: CLAIM_PATH,
    summary: 'Return a job to the queue, without using an attempt',
    details: `${LATE}.`,
    right: 'write',
    parameters: [LOG, QUEUE, CLAIM],
    responses: { 200: { help: 'The job is waiting again', schema: Ended } },
    run: giveBack,
  },
  {
    id: 'leaveQueue',
    method: 'DELETE',
    path: WORKER_PATH,
    summary: 'Stop a worker gracefully',
    details:
      'Its jobs return to the queue without using an attempt, and its lease ends. 409: it had already ended.',
    right: 'write',
    parameters: [LOG, QUEUE, LEASE],
    isIdempotent: true,
    responses: { 200: { help: 'The lease has ended', schema: ReleasedLease } },
    run: leave,
  },
];
