/** Routes that read a log, either to its current end or following it until the client disconnects. */

import { CODES, type LogRecord, type ReadOptions, RefusedError, UnavailableError } from 'bramble';
import * as z from 'zod';
import { recordLine } from '../../host/io/record-text.ts';
import { jsonArray, jsonLine, jsonLines, mapAsync } from '../http/collections.ts';
import type { Outcome, Stream } from '../http/messages.ts';
import { badRequest, problemOf, refused } from '../http/problem.ts';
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
  'Begin this many records before the end of the log, or of the period; 0: only new ones.',
);
const SINCE = inQuery(
  'since',
  Instant,
  'Only the records with at least this time. If trimmed or untimed records may be in the period, the status is 410, and `detail` names the time from which the log is complete.',
);
const SKIP_GAPS = inQuery(
  'skip-gaps',
  Switch,
  'Continue after trimmed, untimed or lost records instead of failing with 410.',
);
const REPORT_GAPS = inQuery(
  'report-gaps',
  Switch,
  'Like `skip-gaps`, and write the line `{"gap":PROBLEM}` for each gap. Only for JSON lines, without `follow`.',
);
const REVERSE = inQuery(
  'reverse',
  Switch,
  'Read in descending order, from the last record or from `from`. Not for events, nor with `follow`.',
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

/** The `onGap` of a read. It adds each error to `gaps`, if the client wants them. */
function gapHandler(call: Call, gaps: RefusedError[] = []): ((error: RefusedError) => void) | undefined {
  if (call.get(REPORT_GAPS)) return (error) => void gaps.push(error);
  return call.get(SKIP_GAPS) ? () => {} : undefined;
}

/**
 * A cursor has the form `OFFSET@IDENTITY`: the offset of the next record, and the identity of the log. An event id has
 * the same form, with the offset of the event's own record.
 */
const identityOf = (cursor: string): string => cursor.slice(cursor.indexOf('@'));
export const idBefore = (cursor: string): string => `${Number.parseInt(cursor, 10) - 1}${identityOf(cursor)}`;

type Encoder = (record: LogRecord) => Uint8Array;

/** The followers of a log share its records, and so their JSON. */
const ENCODERS = new Map<Form, Encoder>([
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
  /** With `report-gaps`: those before `first`. */
  readonly gaps: readonly RefusedError[];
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
  const gaps: RefusedError[] = [];
  const options = { from, last, limit, stale, onGap: gapHandler(call, gaps), ...periodOf(call) };
  if (call.get(REVERSE)) return reverseStartOf(call, options, gaps);
  const { records, cursor, next, count, untimed } = await call.client.read(log, options);
  // The client has seen a record that this log does not have. Waiting for that offset would skip the records before it.
  if (resumed !== undefined && resumed.offset > count && !stale) {
    const detail = `Cannot resume log "${log}" at ${resumed.offset}: it has ${count} records, so it is another log`;
    throw refused(CODES.notFound, 'no-such-log', detail);
  }
  return { first: records, cursor, remaining: Math.max(0, count - next), count, untimed, gaps };
}

async function reverseStartOf(call: Call, options: ReadOptions, gaps: RefusedError[]): Promise<ReadStart> {
  const log = call.required(LOG);
  const { since, until, last, stale } = options;
  const { cursor, count } = await call.client.read(log, { ...options, reverse: true, limit: 0 });
  // The read reaches trimmed and untimed records last, when its status and headers have been sent.
  const mayEndBefore = since !== undefined && (last ?? call.get(LIMIT)) !== undefined;
  const oldest =
    (since ?? until) === undefined || mayEndBefore
      ? null
      : await call.client.read(log, { since, until: since ?? 0, limit: 0, stale, onGap: gapHandler(call) });
  return { first: [], cursor, remaining: last ?? count, count, untimed: oldest?.untimed, gaps };
}

/** Yields the records after a cursor, including future ones. It may include some before `since`. */
function followLog(call: Call, log: string, cursor: string, signal: AbortSignal): AsyncIterable<LogRecord> {
  const { client, parts } = call;
  const onGap = gapHandler(call);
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
          onGap,
        });
      try {
        for await (const record of records()) {
          yield record;
          from = record.cursor;
        }
        return;
      } catch (error) {
        if (!(error instanceof UnavailableError)) throw error;
        await retryDuringOutage(parts.clock, stopSignal, () => client.read(log, { from, limit: 0, onGap }));
      }
    }
  }
  // The feed has no end, and fails at a gap.
  if (call.get(UNTIL) !== undefined || onGap !== undefined) return tail(cursor, signal, periodOf(call));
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
  onGap = gapHandler(call),
): AsyncGenerator<LogRecord> {
  const log = call.required(LOG);
  const reverse = call.get(REVERSE);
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
        reverse,
        onGap,
        // The header has their number.
        ...(reverse && period.since === undefined && { onUntimed() {} }),
      });
  for await (const record of records) {
    if (!follow && record.offset >= count) return;
    if (period.since !== undefined && (record.time === null || record.time < period.since)) continue;
    yield record;
    if (--remainingCount === 0) return;
  }
  if (reverse || (period.since ?? period.until ?? onGap) !== undefined) return;
  throw new RefusedError(`Cannot read "${log}": it ended early`, CODES.unavailable, 'none');
}

async function* entriesWithGaps(call: Call, start: ReadStart): AsyncGenerator<object> {
  const gaps = [...start.gaps];
  const gapEntries = () => gaps.splice(0).map((error) => ({ gap: problemOf(error).body }));
  for await (const record of recordsOf(call, start, false, call.request.signal, gapHandler(call, gaps))) {
    if (gaps.length > 0) yield* gapEntries();
    yield entryOf(record);
  }
  yield* gapEntries();
}

async function send(call: Call, form: Form, start: ReadStart, writer: StreamWriter): Promise<void> {
  const encode = ENCODERS.get(form) as Encoder;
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
  if (call.get(REVERSE) && (follow || form === EVENTS || call.get(LAST_EVENT_ID)))
    throw badRequest('A reverse read has an end; it takes neither follow, nor events, nor Last-Event-ID');
  if (call.get(REPORT_GAPS) && (follow || form !== LINES))
    throw badRequest('report-gaps needs as=jsonl without follow; use skip-gaps');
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
  return { headers, chunks: () => download(call, form, start) };
}

function download(call: Call, form: Form, start: ReadStart): AsyncIterable<Uint8Array> {
  if (call.get(REPORT_GAPS)) return jsonLines(entriesWithGaps(call, start), (entry) => entry);
  const records = recordsOf(call, start, false, call.request.signal);
  if (form === LINES) return jsonLines(records, entryOf);
  return form === ARRAY ? jsonArray(records, entryOf) : mapAsync(records, ENCODERS.get(form) as Encoder);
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
    parameters: [
      LOG,
      FROM,
      LAST,
      SINCE,
      UNTIL,
      SKIP_GAPS,
      REPORT_GAPS,
      LIMIT,
      REVERSE,
      FOLLOW,
      LAST_EVENT_ID,
      STALE,
    ],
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
