/** Logs over HTTP: lists, creates, trims and deletes them, and appends a body as one record. */

import { CODES, type OnceOptions, RefusedError, type RetentionChange } from 'bramble';
import * as z from 'zod';
import { RECORD_BYTES_MAX } from '../../core/base/limits.ts';
import { checkRight, isInScope } from '../access/access.ts';
import type { Reply } from '../http/messages.ts';
import { refused } from '../http/problem.ts';
import {
  Appended,
  Bytes,
  CreatedLog,
  DeletedLog,
  decimal,
  LockName,
  Log,
  longDuration,
  Name,
  NonNegativeInteger,
  RECORD_TIME_HELP,
  RecordTime,
  RetentionLimit,
  Switch,
} from '../http/schemas.ts';
import type { Call } from '../routing/call.ts';
import { json, type Route } from '../routing/route.ts';
import { inHeader, inPath, inQuery, STALE, WRITE_PARAMETERS, writeOptionsOf } from './parameters.ts';
import { sizeRefusal } from './transactions.ts';

export const LOG = inPath('log', Name, 'The name of the log.', { scopeKind: 'name' });
const GUARD = inQuery('guard', LockName, 'A lock: only its holder can append.', { scopeKind: 'name' });
const KEEP_BYTES = inQuery(
  'keep-bytes',
  decimal(RetentionLimit),
  'Retention: the log keeps at most this many bytes.',
);
const KEEP_AGE = inQuery(
  'keep-age',
  longDuration(RetentionLimit),
  'Retention: records are deleted after this time, such as `24h`. Time without a leader does not count.',
);
const KEEP_ALL = inQuery(
  'keep-all',
  Switch,
  'Removes the retention limits of an existing log, except those that this request gives.',
);
const IF_ABSENT = inHeader('If-None-Match', z.enum(['*'], '*'), '`*`: 412 if the log exists.');
const BEFORE = inQuery('before', decimal(NonNegativeInteger), 'Delete only the records below this offset.');
const TIME = inQuery('time', RecordTime, RECORD_TIME_HELP);

const Logs = z.array(Log);

async function list(call: Call): Promise<Reply> {
  const logs = await call.client.logs.list({ stale: call.get(STALE), times: true });
  const visible = logs.filter(({ name }) => isInScope(call.principal, name));
  return json(
    Logs,
    visible.map(({ name, guard, start, count, bytes, keep, firstTime, lastTime }) => ({
      log: name,
      guard,
      start,
      count,
      bytes,
      keep,
      firstTime: firstTime?.toISOString(),
      lastTime: lastTime?.toISOString(),
    })),
  );
}

/** Returns undefined if the request does not specify retention. */
function retentionChange(call: Call): RetentionChange | undefined {
  const omitted = call.get(KEEP_ALL) ? null : undefined;
  const [bytes = omitted, ageMs = omitted] = [call.get(KEEP_BYTES), call.get(KEEP_AGE)];
  return bytes === undefined && ageMs === undefined ? undefined : { bytes, ageMs };
}

const hasReason = (error: unknown, reason: string): error is RefusedError =>
  error instanceof RefusedError && error.reason === reason;

/**
 * Compares the existing log with the request. Returns `other` if the log is missing or has another guard, and
 * `retention` if only its retention differs.
 */
async function compareWithExisting(
  call: Call,
  keep: RetentionChange | undefined,
): Promise<'other' | 'same' | 'retention'> {
  const existing = (await call.client.logs.list()).find(({ name }) => name === call.required(LOG));
  if (existing === undefined || existing.guard !== (call.get(GUARD) ?? null)) return 'other';
  const isSame = (['bytes', 'ageMs'] as const).every(
    (limit) => keep?.[limit] === undefined || keep[limit] === (existing.keep?.[limit] ?? null),
  );
  return isSame ? 'same' : 'retention';
}

/**
 * Creates a log; it is not an error if it already exists as requested. An idempotency key identifies one operation,
 * either the creation or the retention change. A retry may choose the other one because the log has changed. The
 * servers then refuse it, and the gateway repeats the original operation.
 */
async function create(call: Call): Promise<Reply> {
  const { logs } = call.client;
  const log = call.required(LOG);
  const guard = call.get(GUARD);
  const keep = retentionChange(call);
  const { token, ...idempotency } = writeOptionsOf(call);
  const limits = { bytes: call.get(KEEP_BYTES), ageMs: call.get(KEEP_AGE) };
  const initial = (limits.bytes ?? limits.ageMs) === undefined ? undefined : limits;
  const reply = (status: number): Reply => json(CreatedLog, { log, guard: guard ?? null }, { status });
  const changeRetention = async (options?: OnceOptions): Promise<void> => {
    await logs.keep(log, keep ?? {}, { ...options, token });
    call.audited = { type: 'keep-log', log };
  };
  const mayChangeRetention =
    keep !== undefined && idempotency.sender !== undefined && call.may('administer') && !call.get(IF_ABSENT);
  let isRetry = false;
  if (mayChangeRetention && (await compareWithExisting(call, keep)) === 'retention') {
    try {
      await changeRetention(idempotency);
      return reply(200);
    } catch (error) {
      if (!hasReason(error, 'key-of-another-request')) throw error;
      isRetry = true;
    }
  }
  // A creation deletes nothing, so the servers take no fencing token with it.
  await call.checkFence();
  try {
    await logs.create(log, { guard, keep: initial, ...idempotency });
    return reply(201);
  } catch (error) {
    if (mayChangeRetention && hasReason(error, 'key-of-another-request')) {
      await changeRetention(idempotency);
      return reply(200);
    }
    if (!hasReason(error, 'log-exists')) throw error;
    if (call.get(IF_ABSENT)) throw refused(CODES.comparisonFailed, error.reason, error.message, 412);
    const comparison = await compareWithExisting(call, keep);
    if (comparison === 'other') throw error;
    if (comparison === 'retention' && !isRetry) {
      // A lower limit deletes records, as a trim does.
      checkRight(call.principal, 'administer', `: log "${log}" exists, and has another retention`);
      await changeRetention();
    }
    return reply(200);
  }
}

async function remove(call: Call): Promise<Reply> {
  const log = call.required(LOG);
  const before = call.get(BEFORE);
  if (before === undefined) await call.client.logs.delete(log, writeOptionsOf(call));
  else await call.client.logs.trim(log, before, writeOptionsOf(call));
  call.audited = before === undefined ? { type: 'delete-log', log } : { type: 'trim-log', log, before };
  return json(DeletedLog, { log, before });
}

async function append(call: Call): Promise<Reply> {
  const log = call.required(LOG);
  if (call.body.length === 0) throw sizeRefusal('A record has at least 1 byte, and the body is empty');
  const { offset } = await call.client.append(log, call.body, {
    ...writeOptionsOf(call),
    time: call.get(TIME),
  });
  // The URL is relative, so that it also works under a proxy's path prefix.
  const location = `${log}?from=${offset}&limit=1&as=bytes`;
  return json(Appended, { log, offset }, { status: 201, headers: { location } });
}

export const LOG_ROUTES: readonly Route[] = [
  {
    id: 'listLogs',
    method: 'GET',
    path: '/v1/logs',
    summary: 'List the logs',
    details: 'Lists only the logs in the API token’s scope.',
    right: 'read',
    parameters: [STALE],
    responses: { 200: { help: 'The logs in the order of their names', schema: Logs } },
    run: list,
  },
  {
    id: 'createLog',
    method: 'PUT',
    path: '/v1/logs/{log}',
    summary: 'Create a log, or set its retention',
    details:
      '409 if the log exists with another guard. Changing the retention of an existing log needs the right `administer`; a limit that the request omits stays.',
    right: 'write',
    parameters: [LOG, GUARD, KEEP_BYTES, KEEP_AGE, KEEP_ALL, IF_ABSENT, ...WRITE_PARAMETERS],
    bodyHint: 'use POST to append a record',
    responses: {
      200: { help: 'The log existed', schema: CreatedLog },
      201: { help: 'The log is new', schema: CreatedLog },
    },
    run: (call) => call.withinLimit('logs', [call.required(LOG)], () => create(call)),
  },
  {
    id: 'append',
    method: 'POST',
    path: '/v1/logs/{log}',
    summary: 'Append a record',
    details:
      'The body becomes one record of 1 byte to 1 MiB. The response comes when a majority has it on disk.',
    right: 'write',
    parameters: [LOG, TIME, ...WRITE_PARAMETERS],
    body: {
      help: 'The record',
      bytesMax: RECORD_BYTES_MAX,
      content: { 'application/octet-stream': Bytes.min(1) },
    },
    responses: {
      201: {
        help: 'The offset of the record',
        schema: Appended,
        headers: { Location: 'The URL of the record.' },
      },
    },
    run: append,
  },
  {
    id: 'deleteLog',
    method: 'DELETE',
    path: '/v1/logs/{log}',
    summary: 'Delete a log, or trim it',
    details:
      'With `before`, the records below that offset are deleted, and the others keep their offsets. A guarded log needs no `Bramble-Token` for this, and any lock’s current token is accepted.',
    right: 'administer',
    parameters: [LOG, BEFORE, ...WRITE_PARAMETERS],
    responses: { 200: { help: 'What was deleted', schema: DeletedLog } },
    run: remove,
  },
];
