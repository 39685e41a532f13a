import test from 'ava';
import { inCluster, reasonOf } from '../support/simulated.ts';

test('a sequenced write is executed once, through any client and across a failover, and uses no idempotency key', async (t) => {
  const result = await inCluster(async ({ cluster, a, b }) => {
    const options = { clientId: await a.newClientId({ sender: 'importer' }), sender: 'importer' };
    const first = await a.kv.add('n', 1, { ...options, sequence: 1 });
    cluster.leader?.kill();
    const retry = await b.kv.add('n', 1, { ...options, sequence: 1 });
    for (let sequence = 2; sequence <= 20; sequence++) await b.kv.add('n', 1, { ...options, sequence });
    return {
      sums: [first.value, retry.value],
      old: await reasonOf(a.kv.add('n', 1, { ...options, sequence: 1 })),
      different: await reasonOf(a.kv.add('n', 2, { ...options, sequence: 20 })),
      foreign: await reasonOf(a.kv.add('n', 1, { ...options, sender: 'other', sequence: 21 })),
      value: (await a.kv.get('n'))?.value,
      keys: cluster.leader?.server?.inside.machine.counts.cachedResults,
    };
  });
  t.deepEqual(result, {
    sums: [1, 1],
    old: 'sequence-too-old',
    different: 'key-of-another-request',
    foreign: 'client-id-unknown',
    value: '20',
    keys: 0,
  });
});

test('a client id without a sequence number, or together with an idempotency key, is a usage error', async (t) => {
  const names = await inCluster(({ a }) => {
    const wrong = [
      { clientId: '1' },
      { sequence: 1 },
      { clientId: 'x', sequence: 1 },
      { clientId: '1', sequence: 0 },
      { clientId: '1', sequence: 1, idempotencyKey: 'k' },
    ];
    return Promise.all(wrong.map((options) => a.kv.put('a', 'b', options).catch((error) => error.name)));
  });
  t.deepEqual(names, Array(5).fill('UsageError'));
});

test('the next holder cannot retry an ephemeral put under its idempotency key, since the key is gone', async (t) => {
  const reasons = await inCluster(async ({ a, b }) => {
    const options = { bound: true, idempotencyKey: 'register' };
    const first = await a.lock('service');
    await a.kv.put('address', 'here', { ...options, lock: first });
    const same = await reasonOf(a.kv.put('address', 'here', { ...options, lock: first }));
    await first.release();
    return [same, await reasonOf(b.kv.put('address', 'here', { ...options, lock: await b.lock('service') }))];
  });
  t.deepEqual(reasons, ['done', 'key-of-another-request']);
});

test('a new cluster refuses a client id of an earlier one, although it has issued the same number', async (t) => {
  const earlier = await inCluster(({ b }) => b.newClientId());
  const result = await inCluster(async ({ a }) => {
    const clientId = await a.newClientId();
    await a.kv.add('n', 1, { clientId, sequence: 1 });
    return [clientId.slice(0, -6), await reasonOf(a.kv.add('n', 1, { clientId: earlier, sequence: 1 }))];
  });
  t.deepEqual(result, [earlier.slice(0, -6), 'client-id-unknown']);
});
