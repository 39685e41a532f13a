/** Restarts a paginated listing whose pages would not be consistent, because the server has dropped its pinned state. */

import { CODES } from '../../base/codes.ts';
import { RefusedError } from '../../base/errors.ts';
import { isRefusal, type RequestContext } from './outcome.ts';
import type { Reader } from './reader.ts';

/** The maximum number of attempts at one listing. */
const ATTEMPTS_MAX = 8;

export type ItemPage<Item> = { readonly items: readonly Item[]; readonly more: boolean };

export function isHistoryTrimmed(error: unknown): boolean {
  return isRefusal(error, 'history-trimmed');
}

/**
 * Calls `read` with a new listing id, and retries if the server dropped the listing or a different cluster responded.
 */
export async function retryListing<T>(
  reader: Reader,
  errorContext: RequestContext,
  read: (listingId: number) => Promise<T>,
): Promise<T> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const { clusterEpoch } = reader;
    try {
      const result = await read(reader.nextListingId());
      if (clusterEpoch === reader.clusterEpoch) return result;
    } catch (error) {
      if (!isHistoryTrimmed(error)) throw error;
    }
  }
  throw new RefusedError(
    `${errorContext.action}: no consistent listing in ${ATTEMPTS_MAX} attempts, because the data changes too fast; retry later`,
    CODES.unavailable,
    'history-trimmed',
  );
}

/** Reads up to `limit` logs or locks. `read` returns the page after the item `last`, with at most `remaining` items. */
export function listAll<Item>(
  reader: Reader,
  errorContext: RequestContext,
  limit: number,
  read: (listing: number, last: Item | undefined, remaining: number) => Promise<ItemPage<Item>>,
): Promise<Item[]> {
  return retryListing(reader, errorContext, async (listing) => {
    const all: Item[] = [];
    for (;;) {
      const { items, more } = await read(listing, all.at(-1), limit - all.length);
      all.push(...items);
      if (!more || items.length === 0 || all.length >= limit) return all;
    }
  });
}
