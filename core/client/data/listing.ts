/**
 * Paginated listings of keys that are consistent as of one revision.
 *
 * The server pins its state for each listing id (server/service/reads/listings.ts). A new leader does not have that state.
 * A page of keys then has a different revision than the earlier pages, and the
 * client applies the changes between the two revisions to what it has read. If those changes are compacted, the listing
 * restarts. So a snapshot returns no entry before the last page has arrived.
 */

import { CODES } from '../../base/codes.ts';
import { PAGE_RECORDS_MAX } from '../../base/limits.ts';
import type { KvChange } from '../../state-machine/commands.ts';
import type { KvEntry, ResponseBody } from '../../wire/client-messages.ts';
import { awaitNotification } from '../callbacks.ts';
import type { SnapshotOptions } from '../options/types.ts';
import { retryListing } from '../request/listing-restarts.ts';
import { type RequestContext, refusal } from '../request/outcome.ts';
import type { Reader } from '../request/reader.ts';
import { withCursor } from './kv-cursor.ts';

/** The entries under a prefix, as of one revision. */
export interface KvSnapshot {
  /** The store's revision. */
  readonly revision: number;
  /** That revision together with the cluster's id. A watch `since` this cursor misses no change. */
  readonly cursor: string;
  /** The entries, sorted by key. */
  readonly entries: readonly KvEntry[];
}

/** One page of the entries under a prefix. */
export interface KvPage {
  /** The store's revision when the page was read. */
  readonly revision: number;
  /** That revision together with the cluster's id, as `since` for a watch. */
  readonly cursor: string;
  /**
   * Sorted by key. `owner` is the grant that owns an ephemeral key. `ttlMs` is the
   * remaining TTL of a key that has one.
   */
  readonly entries: readonly (KvEntry & {
    readonly owner?: { readonly lock: string; readonly token: number };
    readonly ttlMs?: number;
  })[];
  /** Whether more entries follow. */
  readonly more: boolean;
}

export async function readPage(
  reader: Reader,
  prefix: string,
  after: string,
  limit: number,
  errorContext: RequestContext = { action: `Cannot list "${prefix}"` },
): Promise<KvPage> {
  const body = {
    type: 'kv-list',
    prefix,
    after,
    limit,
    stale: false,
    owners: true,
    lifetimes: true,
  } as const;
  const page = await reader.read(errorContext, body);
  const { revision, more } = page;
  return withCursor({ revision, more, entries: pageEntries(page) }, { revision, cluster: reader.clusterId });
}

function pageEntries({ entries, owners = [], lifetimes = [] }: KeysResponse): KvPage['entries'] {
  const ownerByKey = new Map(owners.map(({ key, ...owner }) => [key, { owner }]));
  const ttlByIndex = new Map(lifetimes.map(({ index, ttlMs }) => [index, ttlMs > 0 && { ttlMs }]));
  return entries.map((entry, index) => ({
    ...entry,
    ...ownerByKey.get(entry.key),
    ...ttlByIndex.get(index),
  }));
}

/** A key sorts before all others that begin with it, so it is the first of that listing. */
export async function readTtl(
  reader: Reader,
  errorContext: RequestContext & { readonly key: string },
): Promise<number | null> {
  const [entry] = (await readPage(reader, errorContext.key, '', 1, errorContext)).entries;
  if (entry?.key !== errorContext.key) throw refusal(errorContext, CODES.notFound, 'no-such-key');
  return entry.ttlMs ?? null;
}

/** An entry of `kv.scan`, or a correction of an earlier one. */
export interface ScannedKey extends KvChange {
  /** The remaining TTL, if the key has one. */
  readonly ttlMs?: number;
  /** True if the key is ephemeral. */
  readonly bound?: true;
}

type KeysResponse = Extract<ResponseBody, { type: 'kv-entries' }>;

function withLifetimes({ entries, lifetimes = [] }: KeysResponse): ScannedKey[] {
  const scanned: ScannedKey[] = [...entries];
  for (const { index, ttlMs } of lifetimes) {
    const entry = entries[index];
    if (entry !== undefined) scanned[index] = { ...entry, ...(ttlMs === 0 ? { bound: true } : { ttlMs }) };
  }
  return scanned;
}

/** Adds the key's current TTL or ephemeral flag to a change, because the change history records neither. */
async function withCurrentLifetime(
  reader: Reader,
  change: KvChange,
  signal?: AbortSignal,
): Promise<ScannedKey> {
  const errorContext = { action: `Cannot list "${change.key}"` };
  const body = { type: 'kv-list', prefix: change.key, after: '', limit: 1, stale: false } as const;
  const page = await reader.read(errorContext, { ...body, lifetimes: true }, signal);
  return { ...withLifetimes(page).find(({ key }) => key === change.key), ...change };
}

export function readSnapshot(reader: Reader, prefix: string, options: SnapshotOptions): Promise<KvSnapshot> {
  return retryListing(reader, { action: `Cannot list "${prefix}"` }, async (listingId) => {
    const entries = new Map<string, KvEntry>();
    let revision = 0;
    for await (const page of readPages(reader, listingId, prefix, options)) {
      revision = page.revision;
      for (const change of page.changes) {
        if (change.value === null) entries.delete(change.key);
        else entries.set(change.key, change as KvEntry);
      }
    }
    // Only keys created during the listing are out of order, so the sort takes little more than one pass.
    const sorted = [...entries.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
    return withCursor({ revision, entries: sorted }, { revision, cluster: reader.clusterId });
  });
}

/** Yields each page as it arrives. Unlike a snapshot, a scan cannot restart. */
export async function* scanPages(
  reader: Reader,
  prefix: string,
  options: SnapshotOptions,
): AsyncGenerator<readonly ScannedKey[], void, undefined> {
  let clusterEpoch: number | null = null;
  for await (const { changes } of readPages(reader, reader.nextListingId(), prefix, {
    ...options,
    lifetimes: true,
  })) {
    clusterEpoch ??= reader.clusterEpoch;
    if (clusterEpoch !== reader.clusterEpoch)
      throw refusal({ action: `Cannot list "${prefix}"` }, CODES.trimmed, 'history-trimmed');
    yield changes;
  }
}

/** Yields each page's entries, followed by the changes that bring all entries so far to `revision`. */
async function* readPages(
  reader: Reader,
  listingId: number,
  prefix: string,
  {
    stale = false,
    signal,
    onProgress,
    lifetimes = false,
  }: SnapshotOptions & { readonly lifetimes?: boolean },
): AsyncGenerator<{ readonly changes: readonly ScannedKey[]; readonly revision: number }, void, undefined> {
  const errorContext = { action: `Cannot list "${prefix}"` };
  const pin = { listing: listingId };
  let revision: number | null = null;
  let characters = 0;
  for (let after = '', more = true; more;) {
    const body = { type: 'kv-list', prefix, after, limit: PAGE_RECORDS_MAX, stale } as const;
    const fields = { ...(lifetimes ? { lifetimes } : {}), ...pin };
    const page = await reader.read(errorContext, { ...body, ...fields }, signal);
    for (const { key, value } of page.entries) characters += key.length + value.length;
    if (onProgress) await awaitNotification(onProgress(characters), reader.clock);
    more = page.more && page.entries.length > 0;
    after = page.entries.at(-1)?.key ?? after;
    // With `stale`, a page may have an older revision than earlier pages. In either order, applying the changes between
    // the two revisions brings all entries to the later one.
    const since = Math.min(revision ?? page.revision, page.revision);
    revision = Math.max(revision ?? 0, page.revision);
    const changes = withLifetimes(page);
    for await (const change of changesBetween(reader, errorContext, {
      prefix,
      since,
      until: revision,
      signal,
    })) {
      if (change.key > after && more) continue;
      const needsLifetime = lifetimes && change.value !== null;
      changes.push(needsLifetime ? await withCurrentLifetime(reader, change, signal) : change);
    }
    yield { changes, revision };
  }
}

interface RevisionRange {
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
  errorContext: RequestContext,
  { prefix, since, until, signal }: RevisionRange,
): AsyncGenerator<KvChange, void, undefined> {
  for (let position = since; position < until;) {
    const body = { type: 'kv-changes', prefix, since: position, waitMs: 0 } as const;
    const { changes, revision } = await reader.read(errorContext, body, signal);
    // Revisions only increase within a cluster, so a different cluster has responded.
    if (revision <= position) throw refusal(errorContext, CODES.trimmed, 'history-trimmed');
    yield* changes.filter((change) => change.revision <= until);
    position = revision;
  }
}
