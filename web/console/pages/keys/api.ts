// The gateway's routes for keys.

import { gateway, hasStatus, RequestError, readGateway } from '../session.ts';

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
  readonly cursor: string;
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
  let page: KeyPage = { revision: 0, cursor: '0', keys: [], folders: [], next: query.after };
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

/** `value` is null to delete the key. A key that exists keeps its TTL and its owner. */
function send(key: string, value: string | null, revision: number): Promise<Response> {
  const headers = condition(revision);
  if (value === null) return gateway(pathOf(key), {}, { method: 'DELETE', headers });
  return gateway(pathOf(key), revision === 0 ? {} : { 'keep-lifetime': 'true' }, {
    method: 'PUT',
    body: value,
    headers,
  });
}

const CHECK_TIMEOUT_MS = 5_000;

export type WriteOutcome =
  | { readonly type: 'written'; readonly revision: number }
  /** `current` is null if the key does not exist. */
  | { readonly type: 'conflict'; readonly current: KeyEntry | null };

/**
 * Sets or deletes a key with compare-and-swap. A lost response or a failed comparison does not show who changed the key,
 * so this then reads it. `ownValues` are those of the user's earlier attempts, which may have taken effect.
 */
export async function writeKey(
  key: string,
  value: string | null,
  revision: number,
  ownValues: readonly string[] = [],
): Promise<WriteOutcome> {
  try {
    return { type: 'written', revision: (await (await send(key, value, revision)).json()).revision };
  } catch (error) {
    const isRefused = hasStatus(error, 404, 412);
    if (!isRefused && error instanceof RequestError && !error.mayHaveHappened) throw error;
    const current = await readKey(key, AbortSignal.timeout(CHECK_TIMEOUT_MS)).catch(() => {
      throw error;
    });
    if ((current?.value ?? null) === value) return { type: 'written', revision: current?.revision ?? 0 };
    if (!isRefused) throw error;
    if (current !== null && ownValues.includes(current.value)) return writeKey(key, value, current.revision);
    return { type: 'conflict', current };
  }
}
