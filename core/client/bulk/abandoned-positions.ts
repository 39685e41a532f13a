/**
 * How long the position of an import lives, and the limit on those of imports that nobody finishes. A position's
 * remaining TTL shows how long ago its run ended, so no client's clock is involved.
 */

import { BrambleError } from '../../base/errors.ts';
import { CACHED_RESULT_TTL_MS, PAGE_RECORDS_MAX } from '../../base/limits.ts';
import type { KvPage } from '../data/listing.ts';
import { INTERNAL_PREFIX } from '../recipes/layout.ts';
import type { BulkClient } from './context.ts';

export const IMPORTS_PREFIX = `${INTERNAL_PREFIX}imports/`;

/** A run renews its position at this interval, so each TTL has a margin of two. */
export const RENEWAL_MS = 30_000;
export const FINISHED_TTL_MS = CACHED_RESULT_TTL_MS + 2 * RENEWAL_MS;
export const UNFINISHED_TTL_MS = 30 * 86_400_000 + 2 * RENEWAL_MS;

/** A job that is killed every minute, each time with a new idempotency key, would otherwise leave 43,200 keys. */
export const ABANDONED_POSITIONS_MAX = 1_000;
/** A program that runs many small imports must not list all their positions for each. */
const SWEEP_INTERVAL_MS = 60_000;

type Listed = KvPage['entries'][number];

/** Whether the position of an unfinished import has outlived that of a finished one. */
export const isAbandoned = ({ ttlMs }: Listed): boolean =>
  ttlMs !== undefined && ttlMs <= UNFINISHED_TTL_MS - FINISHED_TTL_MS;

const sweptAt = new WeakMap<BulkClient, number>();

/** Deletes the abandoned positions beyond the limit. */
export async function sweepPositions(client: BulkClient): Promise<void> {
  const now = client.clock.now();
  if (now - (sweptAt.get(client) ?? Number.NEGATIVE_INFINITY) < SWEEP_INTERVAL_MS) return;
  sweptAt.set(client, now);
  await deleteAbandoned(client, ABANDONED_POSITIONS_MAX);
}

/** Deletes one abandoned position to make room in a full table. Returns false if it could not. */
export const makeRoom = (client: BulkClient): Promise<boolean> => deleteAbandoned(client, -1);

/** Deletes from this index on, as for `slice`. A failure is left to the next import, because this one may not need it. */
async function deleteAbandoned(client: BulkClient, start: number): Promise<boolean> {
  try {
    const surplus = (await listAbandoned(client)).slice(start);
    await Promise.all(surplus.map(({ key, revision }) => client.kv.delete(key, { ifRevision: revision })));
    return surplus.length > 0;
  } catch (error) {
    if (error instanceof BrambleError) return false;
    throw error;
  }
}

/** Each log's newest position comes first, then each log's second, so that one failing job displaces only its own. */
async function listAbandoned({ kv }: BulkClient): Promise<Listed[]> {
  const found: Listed[] = [];
  for (let after: string | undefined = ''; after !== undefined;) {
    const { entries, more }: KvPage = await kv.page(IMPORTS_PREFIX, after, PAGE_RECORDS_MAX);
    found.push(...entries.filter((entry) => isAbandoned(entry) && (entry.ttlMs ?? 0) > FINISHED_TTL_MS));
    after = more ? entries.at(-1)?.key : undefined;
  }
  found.sort((a, b) => b.revision - a.revision);
  return [...Map.groupBy(found, ({ key }) => key.split('@')[0]).values()]
    .flatMap((positions) => positions.map((position, rank) => ({ position, rank })))
    .sort((a, b) => a.rank - b.rank)
    .map(({ position }) => position);
}
