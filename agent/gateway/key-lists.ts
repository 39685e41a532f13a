/** The keys below a prefix: as a listing at one revision, or as events that follow their changes. */

import type { KvChange } from 'bramble';
import * as z from 'zod';
import type { Call } from './call.ts';
import { jsonArray, jsonLine, mapped } from './collections.ts';
import { eventStream, eventText, outlastOutage } from './events.ts';
import { memoize } from './feed.ts';
import type { Outcome } from './messages.ts';
import type { Outlet } from './outlet.ts';
import { EVENTS, inQuery, LINES, lastEventId, STALE } from './parameters.ts';
import { badRequest } from './problem.ts';
import type { Route } from './route.ts';
import { decimal, Entry, KeyEventId, Prefix, validate, Whole } from './schemas.ts';

const PREFIX = inQuery('prefix', Prefix, 'Only keys that begin with this.', { names: 'all' });
const SINCE = inQuery('since', decimal(Whole), 'For events: begin after this revision.');
const LAST_EVENT_ID = lastEventId(KeyEventId);

async function list(call: Call): Promise<Outcome> {
  const prefix = call.get(PREFIX) ?? '';
  const form = call.form();
  const id = call.get(LAST_EVENT_ID);
  const since = id ? validate(SINCE.schema, id, LAST_EVENT_ID.name) : call.get(SINCE);
  if (form === EVENTS) return eventStream(call.parts.clock, (outlet) => watch(call, prefix, since, outlet));
  if (since !== undefined) throw badRequest(`${id ? LAST_EVENT_ID.name : SINCE.name} needs as=events`);
  const { signal } = call.request;
  const { revision, entries } = await call.client.kv.snapshot(prefix, {
    stale: call.get(STALE),
    signal,
    onProgress: (bytes) => call.parts.listings.count(signal, bytes),
  });
  const items = () => mapped(entries, plain);
  return {
    headers: { 'content-type': form.type, 'bramble-revision': String(revision) },
    pieces: () => (form === LINES ? mapped(items(), jsonLine) : jsonArray(items())),
  };
}

const plain = ({ key, value, revision }: KvChange) => ({ key, value, revision });

const changeBytes = memoize((change: KvChange) =>
  Buffer.from(eventText({ id: String(change.revision), data: plain(change) })),
);

/**
 * Sends all changes after `since`, or all keys and then their changes. If the servers no longer keep those changes, or
 * have not reached that revision, the client gets `reset` and then all keys.
 */
async function watch(call: Call, prefix: string, since: number | undefined, outlet: Outlet): Promise<void> {
  // The id 0 replaces the client's, which means nothing any more.
  const reset = (id?: string) => outlet.write(eventText({ name: 'reset', id, data: { prefix } }));
  const position = { since };
  if (since === undefined) await reset();
  for (;;) {
    await outlastOutage(call.parts.clock, outlet.signal, () => sendUntilGap(call, prefix, position, outlet));
    position.since = undefined;
    await reset('0');
  }
}

/** Keeps `position` at the last change that was sent. */
async function sendUntilGap(
  { client: { kv }, parts }: Call,
  prefix: string,
  position: { since: number | undefined },
  outlet: Outlet,
): Promise<void> {
  const gap = new AbortController();
  const signal = AbortSignal.any([outlet.signal, gap.signal]);
  const onOutage = (): void => {};
  const own = (): AsyncIterable<KvChange> => {
    const { since } = position;
    if (since === undefined) return kv.watch(prefix, { signal, onOutage, initial: true });
    return kv.watch(prefix, { signal, onOutage, since, onGap: () => gap.abort() });
  };
  const feed = parts.feeds.of<KvChange>(`keys ${prefix}`, {
    position: ({ revision }) => revision,
    bytes: ({ key, value }) => key.length + (value?.length ?? 0),
    news: (ending) => kv.watch(prefix, { signal: ending, onOutage }),
  });
  try {
    for await (const change of feed.follow(own, signal)) {
      await outlet.write(changeBytes(change));
      position.since = change.revision;
    }
  } catch (error) {
    if (!gap.signal.aborted) throw error;
  }
}

export const KEY_LIST_ROUTES: readonly Route[] = [
  {
    id: 'listKeys',
    method: 'GET',
    path: '/v1/kv',
    summary: 'List keys, or watch their changes',
    details:
      'As events, the stream sends `reset`, all keys that exist, and then each change; the value of a deleted key is null. The id of an event is its revision. After `Last-Event-ID` the stream resumes with the next change. If the servers cannot resume there, it starts again with `reset`: forget the keys that you have.',
    right: 'read',
    parameters: [PREFIX, SINCE, LAST_EVENT_ID, STALE],
    forms: [
      { word: 'json', type: 'application/json', help: 'one JSON array', schema: z.array(Entry) },
      LINES,
      EVENTS,
    ],
    responses: {
      200: {
        help: 'The keys in their order',
        headers: { 'Bramble-Revision': 'The revision of a listing. Events `since` it follow without a gap.' },
      },
    },
    run: list,
  },
];
