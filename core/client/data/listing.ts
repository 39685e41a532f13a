/**
 * Listings that show one moment, although they are read page by page.
 *
 * The server keeps the state for a numbered listing (server/service/listings.ts). A new leader does not have it, and
 * servers of earlier releases keep none. A page of keys then has another revision than the pages before, and the client
 * applies the changes between the two revisions to all that it has read. If the servers no longer have those changes, or
 * refuse a page of logs or locks, the listing starts again. So no entry is handed out before the last page has arrived.
 */

import { CODES } from '../../base/codes.ts';
import { RefusedError } from '../../base/errors.ts';
import { PAGE_RECORDS_MAX } from '../../base/limits.ts';
import type { KvChange } from '../../state-machine/commands.ts';
import type { KvEntry } from '../../wire/client-messages.ts';
import { type About, refusal } from '../request/outcome.ts';
import type { Reader } from '../request/reader.ts';

/** How often a listing starts before the client gives up. */
const STARTS_MAX = 8;

export interface SnapshotOptions {
  /** True: any server may answer, with what it has applied so far. */
  readonly stale?: boolean | undefined;
  /** Ends the call, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Called after each page with the length of the keys and values read so far. If it throws, the call rejects with that
   * error.
   */
  readonly onProgress?: ((characters: number) => void) | undefined;
}

export interface KvSnapshot {
  /** The revision of the store that the entries show. A watch `since` it misses no change. */
  readonly revision: number;
  /** In the order of their keys. */
  readonly entries: readonly KvEntry[];
}

export function isHistoryTrimmed(error: unknown): boolean {
  return error instanceof RefusedError && error.reason === 'history-trimmed';
}

/** Calls `read` with the number of a new listing, and again if the listing was lost or another cluster responded. */
export async function listing<T>(
  reader: Reader,
  about: About,
  read: (listing: number) => Promise<T>,
): Promise<T> {
  for (let start = 0; start < STARTS_MAX; start++) {
    const { clusters } = reader;
    try {
      const result = await read(reader.nextListing());
      if (clusters === reader.clusters) return result;
    } catch (error) {
      if (!isHistoryTrimmed(error)) throw error;
    }
  }
  throw new RefusedError(
    `${about.action}: no consistent listing in ${STARTS_MAX} attempts, because the data changes too fast; retry later, and upgrade any server of an earlier release`,
    CODES.unavailable,
    'history-trimmed',
  );
}

export function readSnapshot(reader: Reader, prefix: string, options: SnapshotOptions): Promise<KvSnapshot> {
  const { stale = false, signal, onProgress } = options;
  const about = { action: `Cannot list "${prefix}"` };
  return listing(reader, about, async (number) => {
    const entries = new Map<string, KvEntry>();
    let revision: number | null = null;
    let characters = 0;
    for (let after = '', more = true; more; ) {
      const body = { type: 'kv-list', prefix, after, limit: PAGE_RECORDS_MAX, stale } as const;
      const page = await reader.askMore(about, body, { listing: number }, 'kv-entries', signal);
      for (const entry of page.entries) {
        entries.set(entry.key, entry);
        characters += entry.key.length + entry.value.length;
      }
      onProgress?.(characters);
      more = page.more && page.entries.length > 0;
      after = page.entries.at(-1)?.key ?? after;
      // A stale page may be older than the pages before. Either way the changes bring both to the later revision.
      const since = Math.min(revision ?? page.revision, page.revision);
      revision = Math.max(revision ?? 0, page.revision);
      for await (const change of changesBetween(reader, about, { prefix, since, until: revision, signal })) {
        const { key, value } = change;
        if (value === null) entries.delete(key);
        else if (key <= after || !more) entries.set(key, { ...change, value });
      }
    }
    // Only created keys are out of order, so the sort takes little more than one pass.
    return {
      revision: revision ?? 0,
      entries: [...entries.values()].sort((a, b) => (a.key < b.key ? -1 : 1)),
    };
  });
}

interface Range {
  readonly prefix: string;
  readonly since: number;
  readonly until: number;
  readonly signal: AbortSignal | undefined;
}

/**
 * The changes with revisions in (since, until].
 *
 * @throws RefusedError with reason history-trimmed if the servers do not have all of them
 */
export async function* changesBetween(
  reader: Reader,
  about: About,
  { prefix, since, until, signal }: Range,
): AsyncGenerator<KvChange, void, undefined> {
  for (let at = since; at < until; ) {
    const body = { type: 'kv-changes', prefix, since: at, waitMs: 0 } as const;
    const { changes, revision } = await reader.ask(about, body, 'kv-changes', signal);
    // Revisions only grow within a cluster, so another one responds.
    if (revision <= at) throw refusal(about, CODES.trimmed, 'history-trimmed');
    yield* changes.filter((change) => change.revision <= until);
    at = revision;
  }
}
