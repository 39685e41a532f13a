import test from 'ava';
import {
  BATCH_WRITES_MAX,
  KV_CHANGES_BYTES_MAX,
  KV_CHANGES_KEPT,
  VALUE_BYTES_MAX,
} from '#core/base/limits.ts';
import type { Client } from '#core/index.ts';
import { inCluster } from '../support/simulated.ts';

async function valuesOf(client: Client, key: string): Promise<[(string | null)[], boolean]> {
  const { changes, compactedRevision } = await client.kv.history(key);
  return [changes.map(({ value }) => value), compactedRevision === 0];
}

test('history: has the changes of exactly that key, and says when the servers have compacted some', async (t) => {
  await inCluster(
    async ({ a }) => {
      t.deepEqual(await valuesOf(a, 'k'), [[], true]);
      await a.write([
        { put: 'k', value: '1' },
        { put: 'k2', value: 'other' },
        { delete: 'k' },
        { put: 'k', value: '' },
      ]);
      t.deepEqual(await valuesOf(a, 'k'), [['1', null, ''], true]);
      for (let count = 0; count < KV_CHANGES_KEPT; count += BATCH_WRITES_MAX)
        await a.write(Array(BATCH_WRITES_MAX).fill({ add: 'noise' }));
      t.deepEqual(await valuesOf(a, 'k'), [[''], false]);
      t.deepEqual(await valuesOf(a, 'absent'), [[], false]);
      t.is((await a.kv.history('noise')).changes.length, KV_CHANGES_KEPT);
    },
    { size: 1 },
  );
});

test('history: finds the oldest change that large values have left', async (t) => {
  await inCluster(
    async ({ a }) => {
      const large = { put: 'large', value: 'v'.repeat(VALUE_BYTES_MAX) };
      await a.kv.put('k', 'compacted');
      await a.write([large, { put: 'k', value: 'oldest' }]);
      for (let count = 1; count < KV_CHANGES_BYTES_MAX / VALUE_BYTES_MAX; count += 15)
        await a.write(Array(15).fill(large));
      await a.kv.put('k', 'newest');
      t.deepEqual(await valuesOf(a, 'k'), [['oldest', 'newest'], false]);
    },
    { size: 1 },
  );
});
