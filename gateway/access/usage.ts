/**
 * Counts what an API token uses. The servers do not record who created something, so a token uses everything within its
 * prefixes, except the locks that are known to belong to another client.
 */

import type { Client } from 'bramble';
import { toClientName } from '../../core/base/client-name.ts';
import {
  KEY_PATTERN,
  LISTED_WAITERS_MAX,
  PAGE_RECORDS_MAX,
  WAITERS_PER_LOCK_MAX,
} from '../../core/base/limits.ts';
import { isInScope, RECIPE_KINDS } from './access.ts';
import type { Table } from './limits-file.ts';
import type { Principal } from './tokens.ts';

/** The prefixes of all keys that the token may write. None contains another. */
function keyPrefixes({ prefixes }: Principal): string[] {
  const withRecipes = (prefix: string) => [
    prefix,
    ...RECIPE_KINDS.map((kind) => `_bramble/${kind}/${prefix}`),
  ];
  const all = [...new Set((prefixes ?? ['']).flatMap(withRecipes))];
  return all
    .filter((prefix) => prefix === '' || KEY_PATTERN.test(prefix))
    .filter((prefix) => !all.some((other) => other !== prefix && prefix.startsWith(other)));
}

async function countKeys({ kv }: Client, prefix: string, enough: number): Promise<number> {
  let count = 0;
  for (let after = '', hasMore = true; hasMore && count < enough;) {
    const { entries, more } = await kv.page(prefix, after, Math.min(PAGE_RECORDS_MAX, enough - count));
    count += entries.length;
    after = entries.at(-1)?.key ?? after;
    hasMore = more && entries.length > 0;
  }
  return count;
}

/** Counts holders and waiters. Their names end with that of their API token (`holderOptions`). */
async function countLeases({ locks }: Client, principal: Principal): Promise<number> {
  const [name, suffix] = [toClientName(principal.name), toClientName(`(${principal.name})`) as string];
  const isOwn = ({ client }: { readonly client?: string }): boolean =>
    client === undefined || client === name || client.endsWith(suffix);
  let count = 0;
  for (const { lock, grants, waiters } of await locks.list()) {
    if (!isInScope(principal, lock)) continue;
    const waiting = waiters.filter(isOwn).length;
    count += grants.filter((grant) => grant.remainingMs > 0 && isOwn(grant)).length;
    // The servers list only the head of a long queue.
    count += waiting < LISTED_WAITERS_MAX ? waiting : WAITERS_PER_LOCK_MAX;
  }
  return count;
}

/** The count may stop at `enough`, because reading keys also transfers their values. */
export async function countUsage(
  client: Client,
  principal: Principal,
  table: Table,
  enough = Number.POSITIVE_INFINITY,
): Promise<number> {
  if (table === 'leases') return countLeases(client, principal);
  if (table === 'logs')
    return (await client.logs.list()).filter(({ name }) => isInScope(principal, name)).length;
  const counts = await Promise.all(keyPrefixes(principal).map((prefix) => countKeys(client, prefix, enough)));
  return counts.reduce((sum, count) => sum + count, 0);
}

/** Counts those of `names` that do not exist yet. */
export async function countNew(client: Client, table: Table, names: readonly string[]): Promise<number> {
  const logs = table === 'logs' ? await client.logs.list() : [];
  const exists = async (name: string): Promise<boolean> => {
    if (table === 'keys') return (await client.kv.get(name)) !== null;
    if (table === 'logs') return logs.some((log) => log.name === name);
    // Only a renewal finds a lease, and the acquire would renew it anyway. Any failure counts as a new lease.
    return client.leases.renew(name).then(
      () => true,
      () => false,
    );
  };
  return (await Promise.all(names.map(exists))).filter((found) => !found).length;
}
