/** The route that browses and searches keys a page at a time. Its cost does not depend on the number of keys. */

import type { KvPage } from 'bramble';
import type * as z from 'zod';
import type { Reply } from '../http/messages.ts';
import { decimal, KeyPage, PositiveInteger, Prefix, Switch, Text } from '../http/schemas.ts';
import type { Call } from '../routing/call.ts';
import { json, type Route } from '../routing/route.ts';
import { inQuery } from './parameters.ts';

const LIMIT_DEFAULT = 100;
const LIMIT_MAX = 1_000;
const PREVIEW_CHARACTERS = 200;
/** Bounds the work of one request. A search or a page of folders may need many reads. */
const READS_MAX = 32;
/**
 * The number of keys that a search requests per read. It is the servers' maximum; they return fewer if the values are
 * large.
 */
const SEARCH_KEYS_PER_READ = 4_096;
/**
 * The number of keys per read when grouping by folder. It is small because all but the first key of a folder are
 * discarded.
 */
const FOLDER_KEYS_PER_READ = 32;
/** Sorts after every character, so that a cursor skips a folder. */
const LAST_CHARACTER = '\uffff';

const PREFIX = inQuery('prefix', Prefix, 'Only keys that begin with this.', { scopeKind: 'prefix' });
const AFTER = inQuery('after', Text, 'The field `next` of the previous page.');
const LIMIT = inQuery(
  'limit',
  decimal(PositiveInteger.max(LIMIT_MAX, `at most ${LIMIT_MAX}`)),
  `At most this many keys and folders; ${LIMIT_DEFAULT} by default.`,
);
const CONTAINS = inQuery('contains', Text, 'Only keys whose name or value contains this, in any case.');
const FOLDERS = inQuery('folders', Switch, 'Group the keys that have a `/` after the prefix into folders.');

type Page = z.output<typeof KeyPage>;

async function browse(call: Call): Promise<Reply> {
  const prefix = call.get(PREFIX) ?? '';
  const limit = call.get(LIMIT) ?? LIMIT_DEFAULT;
  const searchText = call.get(CONTAINS)?.toLowerCase() ?? '';
  const hasFolders = call.get(FOLDERS) === true;
  const keysPerRead =
    searchText !== '' ? SEARCH_KEYS_PER_READ : hasFolders ? FOLDER_KEYS_PER_READ : limit + 1;
  const keys: Page['keys'][number][] = [];
  const folders: string[] = [];
  let cursor = call.get(AFTER) ?? '';
  let first: KvPage | undefined;
  const reply = async (next: string | null): Promise<Reply> => {
    const { keyEventIds } = call.parts;
    await keyEventIds.update();
    const start = first as KvPage;
    return json(KeyPage, { revision: start.revision, cursor: keyEventIds.of(start), keys, folders, next });
  };
  for (let reads = 0; reads < READS_MAX; reads++) {
    call.request.signal.throwIfAborted();
    const page = await call.client.kv.page(prefix, cursor, keysPerRead);
    first ??= page;
    for (const { value, ...entry } of page.entries) {
      const { key } = entry;
      const folder = hasFolders ? key.slice(0, key.indexOf('/', prefix.length) + 1) : '';
      const isFolderListed = folder !== '' && cursor.startsWith(folder + LAST_CHARACTER);
      if (
        !isFolderListed &&
        (key.toLowerCase().includes(searchText) || value.toLowerCase().includes(searchText))
      ) {
        if (keys.length + folders.length === limit) return reply(cursor);
        if (folder === '') keys.push({ ...entry, ...summaryOf(value) });
        else {
          folders.push(folder);
          cursor = folder + LAST_CHARACTER;
        }
      }
      if (key > cursor) cursor = key;
    }
    if (!page.more) return reply(null);
  }
  return reply(cursor);
}

const summaryOf = (value: string) => ({
  bytes: Buffer.byteLength(value),
  preview: value.slice(0, PREVIEW_CHARACTERS).toWellFormed(),
});

export const KEY_PAGE_ROUTES: readonly Route[] = [
  {
    id: 'browseKeys',
    method: 'GET',
    path: '/v1/keys',
    summary: 'Browse or search keys, a page at a time',
    details:
      'A page may be short or empty although more keys follow: continue until `next` is null. Unlike a listing, pages are not a snapshot.',
    right: 'read',
    parameters: [PREFIX, AFTER, LIMIT, CONTAINS, FOLDERS],
    responses: { 200: { help: 'The keys and folders, sorted', schema: KeyPage } },
    run: browse,
  },
];
