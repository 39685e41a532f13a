import test from 'ava';
import { PAGE_RECORDS_MAX } from '#core/base/limits.ts';
import type { Client, ScannedKey } from '#core/index.ts';
import { inCluster } from '../support/simulated.ts';

/** Without heartbeats, minutes of simulated time cost little. */
const SINGLE_SERVER = { size: 1 };

/** Writes a whole page of keys that sort between `a/…` and `z/…`. */
async function fillPage(client: Client): Promise<void> {
  for (let first = 0; first < PAGE_RECORDS_MAX; first += 100)
    await client.write(Array.from({ length: 100 }, (_, at) => ({ put: `m/${first + at}`, value: '' })));
}

/** Scans all keys, runs `between` after the first page, and describes the last entry of each key outside `m/`. */
async function scan(client: Client, between: () => Promise<unknown>): Promise<Record<string, string>> {
  const entries: ScannedKey[] = [];
  for await (const page of client.kv.scan()) {
    if (entries.length === 0) await between();
    entries.push(...page);
  }
  const describe = ({ ttlMs, bound }: ScannedKey): string =>
    bound ? 'ephemeral' : ttlMs === undefined ? 'permanent' : `${Math.ceil(ttlMs / 60_000)} min`;
  return Object.fromEntries(
    entries.filter(({ key }) => !key.startsWith('m/')).map((entry) => [entry.key, describe(entry)]),
  );
}

test('kv.scan: reports remaining TTLs and ephemeral keys as of its revision, also if they end during the scan', async (t) => {
  const scanned = await inCluster(async ({ a, pause }) => {
    await fillPage(a);
    await a.kv.put('a/timed', '', { ttlMs: 600_000 });
    await pause(210_000);
    const lock = await a.lock('owner');
    await a.kv.put('z/bound', '', { lock, bound: true });
    await a.kv.put('z/expires', '', { ttlMs: 1_000 });
    await a.kv.put('z/plain', '');
    return scan(a, async () => {
      await lock.release({ durable: true });
      await a.kv.put('z/plain', '', { ttlMs: 600_000 });
      await pause(5_000);
      t.is(await a.kv.get('z/expires'), null);
    });
  }, SINGLE_SERVER);
  t.deepEqual(scanned, {
    'a/timed': '7 min',
    'z/bound': 'ephemeral',
    'z/expires': '1 min',
    'z/plain': 'permanent',
  });
});

test('kv.scan: the corrections after a failover have lifetimes too', async (t) => {
  const scanned = await inCluster(async ({ cluster, a }) => {
    await fillPage(a);
    await a.kv.put('a/plain', '', { ttlMs: 600_000 });
    return scan(a, async () => {
      cluster.leader?.kill();
      await a.kv.put('a/plain', '');
      await a.kv.put('a/timed', '', { ttlMs: 600_000 });
      await a.kv.put('a/bound', '', { lock: await a.lock('owner'), bound: true });
    });
  });
  t.deepEqual(scanned, { 'a/bound': 'ephemeral', 'a/plain': 'permanent', 'a/timed': '10 min' });
});
