/** Lists locks with their holders and waiters, and lock incidents: holders and waiters that responded too late. */

import { HOLDERS_MAX } from '../../base/limits.ts';
import type { LockIncident, LockInfo } from '../../wire/client-messages.ts';
import { checkNonNegativeInteger } from '../options/arguments.ts';
import { type ItemPage, listAll } from '../request/listing-restarts.ts';
import type { Reader } from '../request/reader.ts';

const LIST_CONTEXT = { action: 'Cannot list the locks' };
const FIND_PAGE_LOCKS = 16;

/** Lists up to `limit` locks, sorted by name. */
export async function listLocks(reader: Reader, limit = Number.POSITIVE_INFINITY): Promise<LockInfo[]> {
  if (limit !== Number.POSITIVE_INFINITY) checkNonNegativeInteger(limit, 'limit', LIST_CONTEXT.action);
  return listAll<LockInfo>(reader, LIST_CONTEXT, limit, (listing, last, remaining) =>
    readLocks(reader, listing, last?.lock ?? '', Math.min(remaining, HOLDERS_MAX)),
  );
}

/** Returns one lock without its clients' names and addresses, or null if it has no holders and no waiters. */
export async function findLock(reader: Reader, name: string, signal?: AbortSignal): Promise<LockInfo | null> {
  for (let after = name.slice(0, -1); ;) {
    const body = { type: 'lock-list', after, limit: FIND_PAGE_LOCKS } as const;
    const { locks, more } = await reader.read({ ...LIST_CONTEXT, lock: name }, body, signal);
    const next = locks.find(({ lock }) => lock >= name);
    if (next !== undefined || !more) return next?.lock === name ? next : null;
    after = locks.at(-1)?.lock ?? name;
  }
}

/** Like `findLock` for several locks, of which it leaves out the unused ones. Those on one page share a request. */
export async function findLocks(reader: Reader, names: readonly string[]): Promise<LockInfo[]> {
  const found: LockInfo[] = [];
  let wanted = names.toSorted();
  for (let after = ''; wanted[0] !== undefined;) {
    const before = wanted[0].slice(0, -1);
    const body = {
      type: 'lock-list',
      after: before > after ? before : after,
      limit: FIND_PAGE_LOCKS,
    } as const;
    const { locks, more } = await reader.read({ ...LIST_CONTEXT, lock: wanted[0] }, body);
    found.push(...locks.filter(({ lock }) => wanted.includes(lock)));
    after = locks.at(-1)?.lock ?? wanted[0];
    wanted = more ? wanted.filter((name) => name > after) : [];
  }
  return found;
}

async function readLocks(
  reader: Reader,
  listing: number,
  after: string,
  limit: number,
): Promise<ItemPage<LockInfo>> {
  const body = { type: 'lock-list', after, limit } as const;
  const fields = { addresses: true, slots: true, names: true, listing };
  const response = await reader.read(LIST_CONTEXT, { ...body, ...fields });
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
    items: locks.map(({ lock, grants, waiters }) => ({
      lock,
      grants: grants.map((grant) => withSlots(withClient(grant))),
      waiters: waiters.map(withClient),
    })),
  };
}

/** Fetches the incidents that the first seed server has recorded. */
export async function listIncidents(reader: Reader, since = 0): Promise<readonly LockIncident[]> {
  const action = 'Cannot list the lock incidents';
  checkNonNegativeInteger(since, 'since', action);
  return (await reader.read({ action }, { type: 'lock-incidents', since })).incidents;
}
