// The gateway's routes for keys.

import { bytesToHex, randomBytes } from '@noble/hashes/utils.js';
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

/** A compare-and-swap of one key. */
export interface KeyChange {
  readonly key: string;
  /** Null deletes the key. */
  readonly value: string | null;
  /** The revision that the key must have. 0 means that it must not exist. */
  readonly revision: number;
  /** A new TTL, or null to remove it. Without this field, the key keeps its TTL. */
  readonly ttlMs?: number | null | undefined;
  /** The key's owner, which it keeps. */
  readonly owner?: KeySummary['owner'];
}

function send({ key, value, revision, ttlMs, owner }: KeyChange, idempotencyKey: string): Promise<Response> {
  const headers = {
    'idempotency-key': idempotencyKey,
    ...(revision === 0 ? { 'if-none-match': '*' } : { 'if-match': `"${revision}"` }),
  };
  if (value === null) return gateway(pathOf(key), {}, { method: 'DELETE', headers });
  const put = (query: Readonly<Record<string, string>>, fence = {}): Promise<Response> =>
    gateway(pathOf(key), query, { method: 'PUT', body: value, headers: { ...headers, ...fence } });
  if (ttlMs !== null) return put({ 'keep-lifetime': 'true', ...(ttlMs && { ttl: `${ttlMs}ms` }) });
  // A PUT that removes the TTL also removes the owner, unless it binds the key again.
  return owner ? put({ bound: 'true' }, { 'bramble-token': `${owner.lock}:${owner.token}` }) : put({});
}

const CHECK_TIMEOUT_MS = 5_000;

export interface Conflict {
  readonly type: 'conflict';
  /** Null if the key does not exist. */
  readonly current: KeyEntry | null;
  /** Whether an earlier attempt of the same writer may have caused the conflict. */
  readonly mayBeOwn: boolean;
}

const isRefused = (error: unknown): boolean => hasStatus(error, 404, 412);
const isUnconfirmed = (error: unknown): boolean => error instanceof RequestError && error.mayHaveHappened;

/**
 * Sends the attempts of one edit or deletion. Only the servers can tell a retry from another client's equal write, so
 * an unconfirmed change is repeated with its idempotency key, and every other change gets a new one.
 */
export class KeyWriter {
  #unconfirmed: { readonly change: string; readonly idempotencyKey: string } | null = null;

  async write(
    change: KeyChange,
  ): Promise<{ readonly type: 'written'; readonly revision: number } | Conflict> {
    try {
      const revision = await this.#attempt(change).catch((error: unknown) => {
        if (!isUnconfirmed(error)) throw error;
        // If the retry is refused without reaching the servers, the first attempt remains in doubt.
        return this.#attempt(change).catch((next: unknown) => Promise.reject(isRefused(next) ? next : error));
      });
      this.#unconfirmed = null;
      return { type: 'written', revision };
    } catch (error) {
      if (!isRefused(error)) throw error;
      const current = await readKey(change.key, AbortSignal.timeout(CHECK_TIMEOUT_MS)).catch(() =>
        Promise.reject(error),
      );
      return { type: 'conflict', current, mayBeOwn: this.#unconfirmed !== null };
    }
  }

  async #attempt(change: KeyChange): Promise<number> {
    const text = JSON.stringify(change);
    const attempt =
      this.#unconfirmed?.change === text
        ? this.#unconfirmed
        : { change: text, idempotencyKey: bytesToHex(randomBytes(16)) };
    try {
      const response = await send(change, attempt.idempotencyKey);
      const { revision } = await response.json().catch(() => {
        throw new RequestError(0, 'The response was cut off.', undefined, true);
      });
      return revision;
    } catch (error) {
      if (isUnconfirmed(error)) this.#unconfirmed = attempt;
      throw error;
    }
  }
}
