/** Routes that read a log, either to its current end or following it until the client disconnects. */

import { CODES, type LogRecord, RefusedError, UnavailableError } from 'bramble';
import * as z from 'zod';
import { recordLine } from '../../host/io/record-text.ts';
import { jsonArray, jsonLine, mapAsync } from '../http/collections.ts';
import type { Outcome, Stream } from '../http/messages.ts';
import { badRequest, refused } from '../http/problem.ts';
import { decimal, Instant, LogEntry, NonNegativeInteger, RecordEventId, Switch } from '../http/schemas.ts';
import type { StreamWriter } from '../http/stream-writer.ts';
import type { Call } from '../routing/call.ts';
import { contentTypeOf } from '../routing/negotiation.ts';
import type { Route } from '../routing/route.ts';
import type { Form } from '../routing/route-spec.ts';
import { memoize } from '../state/feed.ts';
import { eventStream, eventText, retryDuringOutage } from './events.ts';
import { LOG } from './logs.ts';
import { EVENTS, inQuery, LINES, lastEventId, STALE } from './parameters.ts';

const FROM = inQuery('from', decimal(NonNegativeInteger), 'The offset of the first record.');
const LAST = inQuery(
  'last',
  decimal(NonNegativeInteger),
  'Begin this many records before the end; 0: only new ones.',
);
const SINCE = inQuery(
  'since',
  Instant,
  'Only the records with at least this time. If trimmed or untimed records may be in the period, the status is 410, and `detail` names the time from which the log is complete.',
);
const SKIP_GAPS = inQuery(
  'skip-gaps',
  Switch,
  'Begin with the oldest record instead of failing with 410. A gap during the read still ends it.',
);
const UNTIL = inQuery(
  'until',
  Instant,
  'Only the records before this time. A read that follows the log ends once the gateway’s clock has passed it, for events with the event `end`.',
);
const LAST_EVENT_ID = lastEventId(RecordEventId);
const LIMIT = inQuery('limit', decimal(NonNegativeInteger), 'At most this many records.');
const FOLLOW = inQuery(
  'follow',
  Switch,
  'Wait for new records. Events do so by default; a JSON array cannot.',
);

const TEXT: Form = {
  name: 'text',
  type: 'text/plain',
  help: 'each record, and a newline unless it ends in one',
};
const BYTES: Form = { name: 'bytes', type: 'application/octet-stream', help: 'the raw records' };
const ARRAY: Form = {
  name: 'json',
  type: 'application/json',
  help: 'one JSON array',
  schema: z.array(LogEntry),
  losesTies: true,
};

const entryOf = (record: LogRecord) => record.toJSON();

const periodOf = (call: Call) => ({ since: call.get(SINCE), until: call.get(UNTIL) });

/**
 * A cursor has the form `OFFSET@IDENTITY`: the offset of the next record, and the identity of the log. An event id has
 * the same form, with the offset of the event's own record.
 */
const identityOf = (cursor: string): string => cursor.slice(cursor.indexOf('@'));
export const idBefore = (cursor: string): string => `${Number.parseInt(cursor, 10) - 1}${identityOf(cursor)}`;

const ENCODERS = new Map<Form, (record: LogRecord) => Uint8Array>([
  [TEXT, ({ data }) => recordLine(data)],
  [BYTES, ({ data }) => data],
  [LINES, memoize((record) => jsonLine(entryOf(record)))],
  [
    EVENTS,
    memoize((record) => Buffer.from(eventText({ id: idBefore(record.cursor), data: entryOf(record) }))),
  ],
]);

/** The start of a read. The first record is fetched before the headers are sent, so that an error gets its status. */
interface ReadStart {
  readonly first: readonly LogRecord[];
  /** The position after `first`. */
  readonly cursor: string;
  /** The number of records that followed `first` when it was read, and the log's end then. */
  readonly remaining: number;
  readonly count: number;
  /** The number of records that a read by time has skipped, although they may be in its period. */
  readonly untimed: number | undefined;
}

/** Returns the position after `Last-Event-ID`, or undefined if the request has none. */
function resumePosition(call: Call): { readonly offset: number; readonly from: number | string } | undefined {
  const id = call.get(LAST_EVENT_ID);
  if (!id) return undefined;
  const offset = Number.parseInt(id, 10) + 1;
  return { offset, from: id.includes('@') ? `${offset}${identityOf(id)}` : offset };
}

async function startOf(call: Call): Promise<ReadStart> {
  const log = call.required(LOG);
  const stale = call.get(STALE);
  const resumed = resumePosition(call);
  const last = resumed === undefined ? call.get(LAST) : undefined;
  const from = resumed?.from ?? call.get(FROM);
  const limit = Math.min(1, call.get(LIMIT) ?? 1);
  const onGap = call.get(SKIP_GAPS) ? () => {} : undefined;
  const options = { from, last, limit, stale, onGap, ...periodOf(call) };
  const { records, cursor, next, count, untimed } = await call.client.read(log, options);
  // The client has seen a record that this log does not have. Waiting for that offset would skip the records before it.
  if (resumed !== undefined && resumed.offset > count && !stale) {
    const detail = `Cannot resume log "${log}" at ${resumed.offset}: it has ${count} records, so it is another log`;
    throw refused(CODES.notFound, 'no-such-log', detail);
  }
  return { first: records, cursor, remaining: Math.max(0, count - next), count, untimed };
}

/** Yields the records after a cursor, including future ones. It may include some before `since`. */
function followLog(call: Call, log: string, cursor: string, signal: AbortSignal): AsyncIterable<LogRecord> {
  const { client, parts } = call;
  async function* tail(start: string, stopSignal: AbortSignal, period = {}): AsyncGenerator<LogRecord> {
    for (let from = start; ;) {
      const records = (): AsyncGenerator<LogRecord, void> =>
        client.tail(log, {
          from,
          ...period,
          follow: true,
          signal: stopSignal,
          onOutage() {},
          onUntimed() {},
        });
      try {
        for await (const record of records()) {
          yield record;
          from = record.cursor;
        }
        return;
      } catch (error) {
        if (!(error instanceof UnavailableError)) throw error;
        await retryDuringOutage(parts.clock, stopSignal, () => client.read(log, { from, limit: 0 }));
      }
    }
  }
  // The feed has no end.
  if (call.get(UNTIL) !== undefined) return tail(cursor, signal, periodOf(call));
  const identity = identityOf(cursor);
  const feed = parts.feeds.getOrCreate<LogRecord>(`log ${log}${identity}`, {
    position: ({ offset }) => offset,
    bytes: ({ data }) => data.length,
    async *newItems(feedSignal) {
      const { count } = await client.read(log, { from: cursor, limit: 0 });
      yield* tail(`${count}${identity}`, feedSignal);
    },
  });
  return feed.follow((after) => tail(after?.cursor ?? cursor, signal, periodOf(call)), signal);
}

async function* recordsOf(
  call: Call,
  start: ReadStart,
  follow: boolean,
  signal: AbortSignal,
): AsyncGenerator<LogRecord> {
  const log = call.required(LOG);
  const { first, cursor, remaining, count } = start;
  const period = periodOf(call);
  const limit = (call.get(LIMIT) ?? Number.POSITIVE_INFINITY) - first.length;
  let remainingCount = follow ? limit : Math.min(limit, remaining);
  yield* first;
  if (remainingCount === 0) return;
  const records = follow
    ? followLog(call, log, cursor, signal)
    : call.client.tail(log, {
        from: cursor,
        ...period,
        limit: remainingCount,
        signal,
        stale: call.get(STALE),
      });
  for await (const record of records) {
    if (!follow && record.offset >= count) return;
    if (period.since !== undefined && (record.time === null || record.time < period.since)) continue;
    yield record;
    if (--remainingCount === 0) return;
  }
  if (period.since !== undefined || period.until !== undefined) return;
  throw new RefusedError(`Cannot read "${log}": it ended early`, CODES.unavailable, 'none');
}

async function send(call: Call, form: Form, start: ReadStart, writer: StreamWriter): Promise<void> {
  const encode = ENCODERS.get(form) as (record: LogRecord) => Uint8Array;
  for await (const record of recordsOf(call, start, call.get(FOLLOW) ?? true, writer.signal)) {
    await writer.write(encode(record));
  }
}

async function readEvents(call: Call): Promise<Stream> {
  const { clock } = call.parts;
  const initial = await startOf(call).catch((error: unknown) => {
    if (error instanceof UnavailableError) return null;
    throw error;
  });
  return eventStream(clock, async (writer) => {
    const start = initial ?? (await retryDuringOutage(clock, writer.signal, () => startOf(call)));
    // Without an id, a client that reconnects before its first record would count `last` from a later end.
    const isRelative = call.get(LAST) !== undefined && resumePosition(call) === undefined;
    if (isRelative && start.first.length === 0) await writer.write(eventText({ id: idBefore(start.cursor) }));
    if (start.untimed !== undefined)
      await writer.write(eventText({ name: 'untimed', data: { count: start.untimed } }));
    await send(call, EVENTS, start, writer);
    // An EventSource reconnects when a stream ends, unless its program closes it.
    if (call.get(UNTIL) !== undefined) await writer.write(eventText({ name: 'end', data: {} }));
  });
}

async function read(call: Call): Promise<Outcome> {
  const form = call.form();
  const follow = call.get(FOLLOW) === true;
  if (call.get(FROM) !== undefined && call.get(LAST) !== undefined)
    throw badRequest('Give from or last, not both');
  if (call.get(LAST) !== undefined && (call.get(SINCE) ?? call.get(UNTIL)) !== undefined)
    throw badRequest('Give last or a period with since and until, not both');
  if (form === ARRAY && follow)
    throw badRequest('A JSON array has an end; follow a log with as=jsonl or as=events');
  if (form === EVENTS) return readEvents(call);
  const start = await startOf(call);
  const after = `${(start.first[0]?.offset ?? Number.parseInt(start.cursor, 10)) - 1}${identityOf(start.cursor)}`;
  const headers = {
    'content-type': contentTypeOf(form),
    'bramble-after': after,
    ...(start.untimed !== undefined && { 'bramble-untimed': String(start.untimed) }),
  };
  if (follow) return { headers, stream: (writer) => send(call, form, start, writer) };
  const records = () => recordsOf(call, start, false, call.request.signal);
  const encode = ENCODERS.get(form);
  return {
    headers,
    chunks: () => (encode ? mapAsync(records(), encode) : jsonArray(mapAsync(records(), entryOf))),
  };
}

export const LOG_READ_ROUTES: readonly Route[] = [
  {
    id: 'readLog',
    method: 'GET',
    path: '/v1/logs/{log}',
    summary: 'Read a log, or follow it',
    details:
      'Starts at the oldest retained record by default. The id of an event is the record’s offset, `@` and the identity of the log. An offset alone also works as `Last-Event-ID`, which overrides `from` and `last`.',
    right: 'read',
    parameters: [LOG, FROM, LAST, SINCE, UNTIL, SKIP_GAPS, LIMIT, FOLLOW, LAST_EVENT_ID, STALE],
    forms: [TEXT, BYTES, LINES, EVENTS, ARRAY],
    responses: {
      200: {
        help: 'The records in order',
        headers: {
          'Bramble-After':
            'The `Last-Event-ID` with which events begin at the same record. Not sent with events.',
          'Bramble-Untimed':
            'The number of records that a read with only `until` has skipped although they may be in its period, because they have no time. Absent if there are none. Events begin with the event `untimed` instead, whose data is `{"count":N}`.',
        },
      },
    },
    run: read,
  },
];
