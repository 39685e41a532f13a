import test from 'ava';
import { CACHED_RESULT_TTL_MS, IDEMPOTENCY_TABLE_BYTES_MAX } from '#core/base/limits.ts';
import type { Cluster } from '../../support/simulated.ts';
import { inCluster, reasonOf } from '../../support/simulated.ts';

/** Makes the leader's idempotency table appear to have only 10 kB free. */
function crowd(cluster: Cluster): void {
  const table = cluster.leader?.server?.inside.machine.cachedResults ?? {};
  const real = () => Reflect.get(Object.getPrototypeOf(table), 'bytes', table);
  Object.defineProperty(table, 'bytes', { get: () => real() + IDEMPOTENCY_TABLE_BYTES_MAX - 10_000 });
}

test('a sender that fills the idempotency keys blocks only itself, until its keys expire on an idle cluster', async (t) => {
  const result = await inCluster(async ({ cluster, a, b, pause }) => {
    await a.kv.put('a', 'b');
    crowd(cluster);
    const put = (idempotencyKey: string, sender?: string) =>
      reasonOf(a.kv.put('a', 'b', { idempotencyKey, sender }));
    let count = 0;
    while (count < 100 && (await put(`import ${count}`, 'importer')) === 'done') count++;
    const during = [
      await put('one more', 'importer'),
      await put('import 0', 'importer'),
      await put('through the same client', 'sensor'),
      await reasonOf(b.kv.put('a', 'b', { idempotencyKey: 'another client' })),
    ];
    await pause(1.2 * CACHED_RESULT_TTL_MS);
    const left = cluster.leader?.server?.inside.machine.counts.cachedResults;
    return { during, left, later: await put('one more', 'importer') };
  });
  t.deepEqual(result, {
    during: ['too-many-idempotency-keys', 'done', 'done', 'done'],
    left: 0,
    later: 'done',
  });
});

test('a key with a TTL is deleted on an idle cluster, never early, and then nothing more is written', async (t) => {
  const result = await inCluster(async ({ cluster, a, pause }) => {
    await a.kv.put('a', 'b', { ttlMs: 300 });
    await pause(250);
    const before = (await a.kv.get('a'))?.value;
    await pause(100);
    const after = await a.kv.get('a');
    const index = cluster.leader?.server?.inside.appliedIndex ?? 0;
    await pause(20_000);
    return { before, after, entries: (cluster.leader?.server?.inside.appliedIndex ?? 0) - index };
  });
  t.deepEqual(result, { before: 'b', after: null, entries: 0 });
});

test('a TTL expires even if every leader crashes before then', async (t) => {
  const values = await inCluster(async ({ cluster, a, pause }) => {
    await a.kv.put('a', 'b', { ttlMs: 30_000 });
    const values = [];
    for (let round = 0; round < 5; round++) {
      await pause(12_000);
      values.push((await a.kv.get('a'))?.value);
      const { leader } = cluster;
      leader?.kill();
      leader?.start();
    }
    return values;
  });
  t.deepEqual([values[1], values[4]], ['b', undefined]);
});
