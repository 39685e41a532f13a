/** Logs over HTTP: a record is a body, and a reader goes on by offset. */

import { type LogRecord, RefusedError } from 'bramble';
import { recordJson, recordLine } from 'bramble/cli';
import { checkRight, reaches } from './access.ts';
import { eventText, withComments } from './events.ts';
import { remembered } from './feed.ts';
import { EVENTS, LAST_EVENT_ID, LINES, ONCE, onceOf, STALE, TOKEN, writeOptionsOf } from './parameters.ts';
import { badRequest } from './problem.ts';
import { type Call, type Form, json, type Route } from './route.ts';
import type { Reply, Standing } from './server.ts';

const RECORD_BYTES_MAX = 1_048_576;

async function list(call: Call): Promise<Reply> {
  const logs = await call.client.logs.list({ stale: call.switch('stale') });
  const seen = logs.filter(({ name }) => reaches(call.holder, name));
  return json(
    200,
    seen.map(({ name, guard, start, count, bytes, keep }) => ({
      log: name,
      guard,
      start,
      count,
      bytes,
      keep,
    })),
  );
}

/** A log that exists as it should is no error: the client may have asked twice. */
async function create(call: Call): Promise<Reply> {
  const log = call.name('log');
  const guard = call.text('guard');
  const bytes = call.integer('keep-bytes');
  const ageMs = call.duration('keep-age');
  const keep = bytes === undefined && ageMs === undefined ? undefined : { bytes, ageMs };
  const options = { guard: guard ?? undefined, keep };
  try {
    await call.client.logs.create(log, { ...options, ...onceOf(call) });
    return json(201, { log, guard });
  } catch (error) {
    if (!(error instanceof RefusedError) || error.reason !== 'log-exists') throw error;
    const there = (await call.client.logs.list()).find(({ name }) => name === log);
    if (there === undefined || there.guard !== guard) throw error;
    // Records count as new whenever a limit is set, so the same limit is not set again.
    if (keep !== undefined && (there.keep?.bytes !== bytes || there.keep?.ageMs !== ageMs)) {
      // A lower limit deletes records, as a trim does.
      checkRight(call.holder, 'administer', `: log "${log}" exists, and keeps another amount`);
      await call.client.logs.keep(log, keep);
    }
    return json(200, { log, guard });
  }
}

async function remove(call: Call): Promise<Reply> {
  const log = call.name('log');
  const before = call.integer('before');
  if (before === undefined) await call.client.logs.delete(log, onceOf(call));
  else await call.client.logs.trim(log, before, onceOf(call));
  return json(200, before === undefined ? { log } : { log, before });
}

async function append(call: Call): Promise<Reply> {
  const log = call.name('log');
  const { offset } = await call.client.append(log, await call.body(), writeOptionsOf(call));
  return json(201, { log, offset });
}

// --- reading ---------------------------------------------------------------------------------------------------------

const TEXT: Form = {
  word: 'text',
  type: 'text/plain',
  help: 'each record, and a newline unless it ends in one',
};
const BYTES: Form = { word: 'bytes', type: 'application/octet-stream', help: 'the records as they are' };

const WRITTEN: Readonly<Record<string, (record: LogRecord) => Uint8Array>> = {
  [TEXT.word]: ({ data }) => recordLine(data),
  [BYTES.word]: ({ data }) => data,
  [LINES.word]: remembered(({ log, offset, data }) =>
    Buffer.from(`${JSON.stringify(recordJson(log, offset, data))}\n`),
  ),
  [EVENTS.word]: remembered(({ log, offset, data, cursor }) => {
    // The id names the record, and behind the @ the very log: another one of this name is refused.
    const id = `${offset}${cursor.slice(cursor.indexOf('@'))}`;
    return Buffer.from(eventText({ id, data: recordJson(log, offset, data) }));
  }),
};

const ID = /^(\d{1,15})(@[\w.]*)?$/;

/** Where to begin: an offset or a cursor; undefined: with the first record that is kept. */
async function startOf(call: Call): Promise<number | string | undefined> {
  const id = call.text(LAST_EVENT_ID.name)?.trim() || null;
  const last = call.integer('last');
  if (id !== null) {
    const [, offset, identity] = ID.exec(id) ?? [];
    if (offset === undefined) {
      throw badRequest(`${LAST_EVENT_ID.name} is ${JSON.stringify(id)}, not the id of a record`);
    }
    const next = Number(offset) + 1;
    return identity === undefined ? next : `${next}${identity}`;
  }
  const from = call.integer('from');
  if (last === undefined) return from;
  if (from !== undefined) throw badRequest('Give from or last, not both');
  const log = call.name('log');
  const there = (await call.client.logs.list()).find(({ name }) => name === log);
  return there === undefined ? undefined : Math.max(there.start, there.count - last);
}

/** All records behind a cursor, and those to come. */
function followLog(
  { client, feeds }: Call,
  log: string,
  cursor: string,
  signal: AbortSignal,
): AsyncIterable<LogRecord> {
  const tail = (from: number | string, until: AbortSignal): AsyncIterable<LogRecord> =>
    client.tail(log, { from, follow: true, signal: until, onOutage: () => {} });
  const feed = feeds.of<LogRecord>(`log ${log}`, {
    position: ({ offset }) => offset,
    bytes: ({ data }) => data.length,
    async *news(ending) {
      const { count } = await client.read(log, { limit: 0 });
      yield* tail(count, ending);
    },
  });
  return feed.follow((after) => tail(after?.cursor ?? cursor, signal), signal);
}

async function read(call: Call): Promise<Standing> {
  const log = call.name('log');
  const form = call.form();
  const write = WRITTEN[form] as (record: LogRecord) => Uint8Array;
  const follow = form === EVENTS.word || call.switch('follow');
  const limit = call.integer('limit') ?? Number.POSITIVE_INFINITY;
  const from = await startOf(call);
  // An error must have its status, and a follower of an empty log its answer. So the log is looked at first.
  const { cursor } = await call.client.read(log, { from, limit: 0, stale: call.switch('stale') });
  const { type } = [TEXT, BYTES, LINES, EVENTS].find(({ word }) => word === form) as Form;
  return {
    headers: { 'content-type': type === TEXT.type ? `${type}; charset=utf-8` : type },
    async stream(outlet) {
      const records = follow
        ? followLog(call, log, cursor, outlet.signal)
        : call.client.tail(log, { from: cursor, signal: outlet.signal });
      const send = async (): Promise<void> => {
        let left = limit;
        if (left === 0) return;
        for await (const record of records) {
          await outlet.write(write(record));
          if (--left === 0) return;
        }
      };
      await (form === EVENTS.word ? withComments(outlet, call.clock, send) : send());
    },
  };
}

// --- the table -------------------------------------------------------------------------------------------------------

const LOG = { log: 'string', guard: 'string or null' };

export const LOG_ROUTES: readonly Route[] = [
  {
    method: 'GET',
    path: '/v1/logs',
    summary: 'List the logs',
    details: '`start` is the first offset that is kept, and `count` the next one.',
    right: 'read',
    parameters: [STALE],
    answer: {
      status: 200,
      help: 'A list',
      fields: { ...LOG, start: 'integer', count: 'integer', bytes: 'integer' },
    },
    run: list,
  },
  {
    method: 'PUT',
    path: '/v1/logs/{log}',
    summary: 'Create a log',
    details:
      '201 if it is new, 200 if there is one with the same guard, and 409 if it has another. `keep-bytes` and `keep-age` also change what an existing log keeps, if the token may administer.',
    right: 'write',
    parameters: [
      {
        name: 'guard',
        in: 'query',
        type: 'text',
        help: 'A lock: only its holder can append.',
        names: 'one',
      },
      {
        name: 'keep-bytes',
        in: 'query',
        type: 'integer',
        help: 'The log keeps its newest records, so many bytes.',
      },
      {
        name: 'keep-age',
        in: 'query',
        type: 'duration',
        help: 'Records go after this time, such as `24h`, in which the cluster had a leader.',
      },
      ONCE,
    ],
    answer: { status: 201, help: 'The log', fields: LOG },
    run: create,
  },
  {
    method: 'POST',
    path: '/v1/logs/{log}',
    summary: 'Append a record',
    details:
      'The body becomes one record of 1 byte to 1 MiB. The answer comes when a majority of the servers has it.',
    right: 'write',
    parameters: [TOKEN, ONCE],
    body: { help: 'The record', type: 'application/octet-stream', bytesMax: RECORD_BYTES_MAX },
    answer: { status: 201, help: 'The offset of the record', fields: { log: 'string', offset: 'integer' } },
    run: append,
  },
  {
    method: 'GET',
    path: '/v1/logs/{log}',
    summary: 'Read a log, or follow it',
    details:
      'Begins with the first record that is kept. As events the stream goes on with new records; the id of an event is the record’s offset, with the very log behind the @. An offset alone also does as `Last-Event-ID`.',
    right: 'read',
    parameters: [
      { name: 'from', in: 'query', type: 'integer', help: 'The offset of the first record.' },
      {
        name: 'last',
        in: 'query',
        type: 'integer',
        help: 'Begin so many records before the end; 0: only new ones.',
      },
      { name: 'limit', in: 'query', type: 'integer', help: 'At most so many records.' },
      { name: 'follow', in: 'query', type: 'switch', help: 'Wait for new records, in any form.' },
      LAST_EVENT_ID,
      STALE,
    ],
    forms: [TEXT, BYTES, LINES, EVENTS],
    answer: {
      status: 200,
      help: 'The records in their order. As JSON, `encoding` is `base64` where a record is not UTF-8',
      fields: { log: 'string', offset: 'integer', data: 'string', encoding: 'string' },
    },
    run: read,
  },
  {
    method: 'DELETE',
    path: '/v1/logs/{log}',
    summary: 'Delete a log, or its first records',
    details: 'With `before`, the records below that offset go, and the others keep their offsets.',
    right: 'administer',
    parameters: [
      { name: 'before', in: 'query', type: 'integer', help: 'Delete only the records below this offset.' },
      ONCE,
    ],
    answer: { status: 200, help: 'What was deleted', fields: { log: 'string', before: 'integer' } },
    run: remove,
  },
];
