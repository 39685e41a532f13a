/** Names the prefix that fills a table, and how to free it. */

import type { Client } from '../../core/index.ts';
import type { Finding } from './finding.ts';

const DOMINANT_FRACTION = 0.8;

const REUSE_CLIENTS = 'reuse one client in each process, and close it';
const RELEASE_LOCKS = 'find the client with bramble lock list, and stop it or release its locks';

const REMEDIES: Readonly<Record<string, string>> = {
  sessions: REUSE_CLIENTS,
  'client-ids': REUSE_CLIENTS,
  leases: RELEASE_LOCKS,
  grants: RELEASE_LOCKS,
  keys: 'delete keys (bramble kv delete --prefix), and give temporary ones a TTL; limit the API token that writes them (bramble gateway limit)',
  values: 'delete keys (bramble kv delete --prefix), and move large data into logs',
  logs: 'delete logs (bramble log delete)',
  'idempotency-keys': 'wait ten minutes, and switch busy writers to client ids',
};

/** The names in a table, each with its share of the table's unit. Null for a table without names. */
async function weighNames(client: Client, table: string): Promise<Map<string, number> | null> {
  if (table === 'logs') return new Map((await client.logs.list()).map(({ name }) => [name, 1]));
  if (table === 'leases' || table === 'grants')
    return new Map(
      (await client.locks.list()).map(({ lock, grants, waiters }) => [lock, grants.length + waiters.length]),
    );
  if (table !== 'keys' && table !== 'values') return null;
  const weights = new Map<string, number>();
  for await (const page of client.kv.scan())
    for (const { key, value } of page)
      weights.set(key, table === 'keys' ? 1 : Buffer.byteLength(value ?? ''));
  return weights;
}

/** The next part of a name: up to a separator, or else up to a number. */
const SEGMENT = /^(.+?[/.:-]|\D+(?=\d)|.+)/;

/** Returns the heaviest first part of the names, extended for as long as one next part has most of its weight. */
export function heaviestPrefix(
  weights: ReadonlyMap<string, number>,
): readonly [prefix: string, weight: number] {
  for (let best: readonly [string, number] = ['', 0]; ;) {
    const sums = new Map<string, number>();
    for (const [name, weight] of weights) {
      const segment = name.startsWith(best[0]) ? SEGMENT.exec(name.slice(best[0].length))?.[0] : undefined;
      if (segment !== undefined) sums.set(best[0] + segment, (sums.get(best[0] + segment) ?? 0) + weight);
    }
    const next = [...sums].reduce((a, b) => (b[1] > a[1] ? b : a), ['', 0]);
    if (next[1] <= DOMINANT_FRACTION * best[1]) return best;
    best = next;
  }
}

/** Adds to the finding about a table the prefix with the largest share, and that table's remedy. */
export async function withCulprit(client: Client, finding: Finding): Promise<Finding> {
  const { about, where: table = '', text } = finding;
  if (about !== 'tables') return finding;
  // An observer's key cannot read keys, and the cluster may have no leader. The finding is useful anyway.
  const weights = await weighNames(client, table).catch(() => null);
  const [prefix, weight] = heaviestPrefix(weights ?? new Map());
  const culprit = weight > 0 ? `, ${weight} of them under the prefix ${JSON.stringify(prefix)}` : '';
  return { ...finding, text: text + culprit, remedy: REMEDIES[table] ?? 'see bramble status' };
}
