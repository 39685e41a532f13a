/** Lists locks with their holders and waiters, and lock incidents: holders and waiters that responded too late. */

import { HOLDERS_MAX } from '../../base/limits.ts';
import type { LockIncident, LockInfo } from '../../wire/client-messages.ts';
import { retryListing } from '../data/listing.ts';
import { checkNonNegativeInteger } from '../options/arguments.ts';
import { adaptiveBackoff } from '../request/backoff.ts';
import type { Channel } from '../request/channel.ts';
import { readFailure } from '../request/outcome.ts';
import type { Reader } from '../request/reader.ts';

interface Page {
  readonly locks: readonly LockInfo[];
  readonly more: boolean;
}

const LIST_CONTEXT = { action: 'Cannot list the locks' };

/** Lists up to `limit` locks, sorted by name. */
export async function listLocks(reader: Reader, limit = Number.POSITIVE_INFINITY): Promise<LockInfo[]> {
  if (limit !== Number.POSITIVE_INFINITY) checkNonNegativeInteger(limit, 'limit', LIST_CONTEXT.action);
  return retryListing(reader, LIST_CONTEXT, async (listingId) => {
    const locks: LockInfo[] = [];
    for (let after = ''; ; ) {
      const page = await readPage(reader, listingId, after, Math.min(limit - locks.length, HOLDERS_MAX));
      locks.push(...page.locks);
      const last = page.locks.at(-1);
      if (!page.more || last === undefined || locks.length >= limit) return locks;
      after = last.lock;
    }
  });
}

/** Returns one lock without its clients' names and addresses, or null if it has no holders and no waiters. */
export async function findLock(reader: Reader, name: string, signal?: AbortSignal): Promise<LockInfo | null> {
  for (let after = name.slice(0, -1); ; ) {
    const body = { type: 'lock-list', after, limit: 16 } as const;
    const { locks, more } = await reader.read({ ...LIST_CONTEXT, lock: name }, body, 'locks', signal);
    const next = locks.find(({ lock }) => lock >= name);
    if (next !== undefined || !more) return next?.lock === name ? next : null;
    after = locks.at(-1)?.lock ?? name;
  }
}

async function readPage(reader: Reader, listingId: number, after: string, limit: number): Promise<Page> {
  const body = { type: 'lock-list', after, limit } as const;
  const extendedBody = { ...body, addresses: true, slots: true, names: true } as const;
  const response = await reader.readNewestVariant(
    LIST_CONTEXT,
    [{ ...extendedBody, listing: listingId }, extendedBody, { ...body, addresses: true }, body],
    'locks',
  );
  const { addresses = [], slots = [], names = [], locks, more } = response;
  const addressBySession = new Map(addresses.map(({ session, address }) => [session, address]));
  const slotsByToken = new Map(slots.map((holder) => [holder.token, holder.slots]));
  const nameByOwner = new Map(names.map(({ session, owner, name }) => [`${session} ${owner}`, name]));
  const withClient = <T extends { readonly session: number; readonly owner: number }>(
    holderOrWaiter: T,
  ): T => {
    const address = addressBySession.get(holderOrWaiter.session);
    const client = nameByOwner.get(`${holderOrWaiter.session} ${holderOrWaiter.owner}`);
    return {
      ...holderOrWaiter,
      ...(address === undefined ? {} : { address }),
      ...(client === undefined ? {} : { client }),
    };
  };
  const withSlots = (grant: LockInfo['grants'][number]): LockInfo['grants'][number] => {
    const slotCount = slotsByToken.get(grant.token);
    return slotCount === undefined ? grant : { ...grant, slots: slotCount };
  };
  return {
    more,
    locks: locks.map(({ lock, grants, waiters }) => ({
      lock,
      grants: grants.map((grant) => withSlots(withClient(grant))),
      waiters: waiters.map(withClient),
    })),
  };
}

/** Fetches the incidents that the first seed server has recorded. */
export async function listIncidents(
  channel: Channel,
  timeoutMs: number,
  since = 0,
): Promise<readonly LockIncident[]> {
  const action = 'Cannot list the lock incidents';
  checkNonNegativeInteger(since, 'since', action);
  const { entropy, tracker } = channel;
  const body = { type: 'lock-incidents', since } as const;
  const backoff = adaptiveBackoff(entropy);
  const { outcome: pending } = channel.start({ body, pinned: tracker.firstSeed, backoff, timeoutMs });
  const outcome = await pending;
  if (outcome.type !== 'response') throw readFailure({ action }, outcome, timeoutMs);
  return outcome.body.type === 'lock-incidents' ? outcome.body.incidents : [];
}
