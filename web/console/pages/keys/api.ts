// The gateway's routes for keys.

import { gateway, RequestError, readGateway } from '../session.ts';

export interface KeySummary {
  readonly key: string;
  readonly revision: number;
  readonly bytes: number;
  readonly preview: string;
  /** The time until the key expires. */
  readonly ttlMs?: number;
  readonly owner?: { readonly lock: string; readonly token: number };
}

export interface KeyPage {
  readonly revision: number;
  readonly keys: readonly KeySummary[];
  readonly folders: readonly string[];
  readonly next: string | null;
}

export interface KeyEntry extends KeySummary {
  readonly value: string;
}

const PAGE_ROWS = 50;

/** Groups keys into folders, unless it searches. The gateway may need several requests to fill a page. */
export async function readKeys(
  query: { readonly prefix: string; readonly contains: string; readonly after: string },
  signal: AbortSignal,
): Promise<KeyPage> {
  let page: KeyPage = { revision: 0, keys: [], folders: [], next: query.after };
  for (
    let limit = PAGE_ROWS;
    page.next !== null && limit > 0;
    limit = PAGE_ROWS - page.keys.length - page.folders.length
  ) {
    const more = await readGateway<KeyPage>(
      'keys',
      { ...query, after: page.next, limit, folders: String(query.contains === '') },
      signal,
    );
    page = { ...more, keys: [...page.keys, ...more.keys], folders: [...page.folders, ...more.folders] };
  }
  return page;
}

function pathOf(key: string): string {
  if (/^\.\.?$/.test(key))
    throw new RequestError(0, `A browser cannot put the key “${key}” into a URL; use bramble kv.`);
  return `kv/${encodeURIComponent(key)}`;
}

async function readSummary(key: string, signal: AbortSignal): Promise<KeySummary | null> {
  const [summary] = (await readGateway<KeyPage>('keys', { prefix: key, limit: 1 }, signal)).keys;
  return summary?.key === key ? summary : null;
}

/** Resolves to null if the key does not exist. Fetches the value only if it differs from `previous`. */
export async function readKey(
  key: string,
  signal: AbortSignal,
  previous?: KeyEntry | null,
): Promise<KeyEntry | null> {
  const summary = await readSummary(key, signal);
  if (summary === null) return null;
  if (summary.revision === previous?.revision) return { ...summary, value: previous.value };
  if (new Blob([summary.preview]).size === summary.bytes && !summary.preview.endsWith('\ufffd'))
    return { ...summary, value: summary.preview };
  return {
    ...summary,
    ...(await readGateway<{ value: string; revision: number }>(pathOf(key), { as: 'json' }, signal)),
  };
}

/** Revision 0 means that the key must not exist. */
const condition = (revision: number): Record<string, string> =>
  revision === 0 ? { 'if-none-match': '*' } : { 'if-match': `"${revision}"` };

export const createKey = async (key: string, value: string): Promise<Response> =>
  gateway(pathOf(key), {}, { method: 'PUT', body: value, headers: condition(0) });

/** A leader of the previous release cannot decode the request. */
const NEEDS_NEXT_VERSION: readonly unknown[] = ['version-too-low', 'malformed'];

/** Keeps the key's TTL and owner. Below cluster version 6 the servers cannot do that, so the write repeats both. */
export async function replaceValue(key: string, value: string, revision: number): Promise<Response> {
  const put = (query: Record<string, string>, headers: Record<string, string> = {}): Promise<Response> =>
    gateway(pathOf(key), query, {
      method: 'PUT',
      body: value,
      headers: { ...condition(revision), ...headers },
    });
  try {
    return await put({ 'keep-lifetime': 'true' });
  } catch (error) {
    if (!(error instanceof RequestError) || !NEEDS_NEXT_VERSION.includes(error.reason)) throw error;
  }
  const { ttlMs, owner } = (await readSummary(key, AbortSignal.timeout(10_000))) ?? {};
  const ttl: Record<string, string> = ttlMs === undefined ? {} : { ttl: `${Math.max(1, ttlMs)}ms` };
  if (owner === undefined) return put(ttl);
  return put({ ...ttl, bound: 'true' }, { 'bramble-token': `${owner.lock}:${owner.token}` });
}

export const deleteKey = async (key: string, revision: number): Promise<Response> =>
  gateway(pathOf(key), {}, { method: 'DELETE', headers: condition(revision) });
