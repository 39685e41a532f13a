/** Routes for the keys with a prefix: a listing at one revision, or a watch as server-sent events. */

import type { KvChange, WatchedChange } from 'bramble';
import * as z from 'zod';
import { jsonArray, jsonLines } from '../http/collections.ts';
import type { Outcome } from '../http/messages.ts';
import { badRequest } from '../http/problem.ts';
import { Entry, KeyCursor, KeyEventId, Prefix } from '../http/schemas.ts';
import type { StreamWriter } from '../http/stream-writer.ts';
import type { Call, Components } from '../routing/call.ts';
import type { Route } from '../routing/route.ts';
import { memoize } from '../state/feed.ts';
import { eventStream, eventText, retryDuringOutage } from './events.ts';
import { EVENTS, inQuery, LINES, lastEventId, STALE } from './parameters.ts';

const PREFIX = inQuery('prefix', Prefix, 'Only keys that begin with this.', { scopeKind: 'prefix' });
const SINCE = inQuery('since', KeyCursor, 'For events: begin after this cursor or revision.');
/** A prefix that no real key has. Listing it is a cheap way to learn the current revision. */
const UNUSED_PREFIX = '\uffff';
const LAST_EVENT_ID = lastEventId(KeyEventId);

async function list(call: Call): Promise<Outcome> {
  const prefix = call.get(PREFIX) ?? '';
  const form = call.form();
  const id = call.get(LAST_EVENT_ID);
  const since = id || call.get(SINCE);
  if (form === EVENTS) return eventStream(call.parts.clock, (writer) => watch(call, prefix, since, writer));
  // A listing has all changes since revision 0.
  if (Number.parseInt(since ?? '0', 10) > 0)
    throw badRequest(`${id ? LAST_EVENT_ID.name : SINCE.name} needs as=events`);
  const { signal } = call.request;
  const snapshot = await call.client.kv.snapshot(prefix, {
    stale: call.get(STALE),
    signal,
    onProgress: (bytes) => call.parts.listings.account(signal, bytes),
  });
  await call.parts.keyEventIds.update();
  return {
    headers: {
      'content-type': form.type,
      'bramble-revision': String(snapshot.revision),
      'bramble-cursor': call.parts.keyEventIds.of(snapshot),
    },
    chunks: () => (form === LINES ? jsonLines : jsonArray)(snapshot.entries, toEntry),
  };
}

const toEntry = ({ key, value, revision }: KvChange) => ({ key, value, revision });

const eventOf = (change: KvChange, id: string) => Buffer.from(eventText({ id, data: toEntry(change) }));
const withCursorId = memoize((change: WatchedChange) => eventOf(change, change.cursor));
const withRevisionId = memoize((change: WatchedChange) => eventOf(change, String(change.revision)));

function changeBytes({ keyEventIds }: Components, change: WatchedChange): Uint8Array {
  return (keyEventIds.of(change) === change.cursor ? withCursorId : withRevisionId)(change);
}

/**
 * Sends all changes after `since`, or all keys followed by their changes. If `since` is from another cluster, or the
 * servers have compacted it, the client receives `reset` and then all keys.
 */
async function watch(
  call: Call,
  prefix: string,
  since: string | undefined,
  writer: StreamWriter,
): Promise<void> {
  const withRetry = <T>(attempt: () => Promise<T>) =>
    retryDuringOutage(call.parts.clock, writer.signal, attempt);
  const reset = async (id?: string): Promise<string> => {
    await writer.write(eventText({ name: 'reset', id, data: { prefix } }));
    return withRetry(() => sendAll(call, prefix, writer));
  };
  const position = { since: since ?? (await reset()) };
  for (;;) {
    await withRetry(() => sendUntilGap(call, prefix, position, writer));
    // Send id 0 to replace the client's last event id, which is no longer valid.
    position.since = await reset('0');
  }
}

/** Sends the keys in the order of their revisions, so that a client can resume among them. Returns their cursor. */
async function sendAll({ client, parts }: Call, prefix: string, writer: StreamWriter): Promise<string> {
  const finished = new AbortController();
  try {
    const { cursor, entries } = await client.kv.snapshot(prefix, {
      signal: writer.signal,
      onProgress: (bytes) => parts.listings.account(finished.signal, bytes),
    });
    await parts.keyEventIds.update();
    const cluster = cursor.slice(cursor.indexOf('@'));
    for (const entry of entries.toSorted((left, right) => left.revision - right.revision)) {
      await writer.write(changeBytes(parts, { ...entry, cursor: `${entry.revision}${cluster}` }));
    }
    return cursor;
  } finally {
    finished.abort();
  }
}

/** Sends changes until the watch reports a gap. Updates `position` to the cursor of each change that it sends. */
async function sendUntilGap(
  { client: { kv }, parts }: Call,
  prefix: string,
  position: { since: string },
  writer: StreamWriter,
): Promise<void> {
  // Only a watch with `since` reports a gap. Without it, the client library would fill the gap with synthesized changes
  // that share one revision, and so one event id.
  const changes = (since: string, signal: AbortSignal, onGap: () => void) =>
    kv.watch(prefix, { since, signal, onGap, onOutage: () => {} });
  const feed = parts.feeds.getOrCreate<WatchedChange>(`keys ${prefix}`, {
    position: ({ revision }) => revision,
    bytes: ({ key, value }) => key.length + (value?.length ?? 0),
    async *newItems(signal, onGap) {
      const { cursor } = await kv.snapshot(UNUSED_PREFIX, { signal });
      yield* changes(cursor, signal, onGap);
    },
  });
  const gap = new AbortController();
  const signal = AbortSignal.any([writer.signal, gap.signal, feed.gap]);
  let isFirst = true;
  try {
    for await (const change of feed.follow(
      () => changes(position.since, signal, () => gap.abort()),
      signal,
    )) {
      if (isFirst) await parts.keyEventIds.update();
      isFirst = false;
      await writer.write(changeBytes(parts, change));
      position.since = change.cursor;
    }
  } catch (error) {
    if (!gap.signal.aborted && !feed.gap.aborted) throw error;
  }
}

export const KEY_LIST_ROUTES: readonly Route[] = [
  {
    id: 'listKeys',
    method: 'GET',
    path: '/v1/kv',
    summary: 'List keys, or watch their changes',
    details:
      'As events, the stream sends `reset`, all keys that exist, and then each change; the value of a deleted key is null. The id of an event is a cursor, which names the revision and the cluster; before cluster version 7, it is only the revision. After `Last-Event-ID` the stream resumes with the next change. If the servers cannot resume there, it starts again with `reset`: discard your cached keys.',
    right: 'read',
    parameters: [PREFIX, SINCE, LAST_EVENT_ID, STALE],
    forms: [
      { name: 'json', type: 'application/json', help: 'one JSON array', schema: z.array(Entry) },
      LINES,
      EVENTS,
    ],
    responses: {
      200: {
        help: 'The keys, sorted',
        headers: {
          'Bramble-Revision': 'The revision of a listing.',
          'Bramble-Cursor': 'The position of a listing. Events `since` it follow without a gap.',
        },
      },
    },
    run: list,
  },
];
