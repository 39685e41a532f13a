import test from 'ava';
import { inCluster, reasonOf } from '../support/simulated.ts';

const lease = 'ab'.repeat(16);

test('a lease is refused in any mode but the one it holds or awaits', async (t) => {
  const reasons = await inCluster(async ({ a, b }) => {
    const waiting = 'cd'.repeat(16);
    await a.leases.acquire('data', { lease, slots: 2, ttlMs: 60_000 });
    await a.leases.acquire('data', { lease: waiting, ttlMs: 60_000, waitMs: 0 });
    const requested = [
      { lease },
      { lease, shared: true },
      { lease, slots: 3 },
      { lease: waiting, shared: true },
      { lease, slots: 2 },
    ];
    const reasons = [];
    for (const options of requested)
      reasons.push(await reasonOf(b.leases.acquire('data', { ...options, waitMs: 0 })));
    return reasons;
  });
  t.deepEqual(reasons, [...Array(4).fill('lease-of-another-mode'), 'done']);
});

test('a lease that lost its lock or its queue position acquires the lock again at its next acquire', async (t) => {
  const tokens = await inCluster(async ({ a, b, pause }) => {
    const take = async () => (await a.leases.acquire('valve', { lease })).token;
    const tokens = [await take()];
    await (await b.lock('valve')).release({ durable: true });
    tokens.push(await take());
    await b.locks.forceRelease('valve');
    tokens.push(await take());
    await a.leases.release(lease);
    const held = await b.lock('valve');
    await a.leases.acquire('valve', { lease, waitMs: 0 });
    await pause(2_100);
    await held.release({ durable: true });
    return [...tokens, await take()];
  });
  t.true(
    tokens.every((token, at) => token !== null && token > (tokens[at - 1] ?? 0)),
    String(tokens),
  );
});

test('of two concurrent acquires of one lease, only the one whose mode was granted succeeds', async (t) => {
  const [reasons, mode] = await inCluster(async ({ a, b }) => {
    const reasons = await Promise.all([
      reasonOf(a.leases.acquire('data', { lease, shared: true })),
      reasonOf(b.leases.acquire('data', { lease })),
    ]);
    return [reasons, (await a.locks.list())[0]?.grants[0]?.mode];
  });
  t.deepEqual(
    reasons,
    mode === 'shared' ? ['done', 'lease-of-another-mode'] : ['lease-of-another-mode', 'done'],
  );
});

test('a renewal with a token and an acquire with once report the loss of the lock, also after a failover', async (t) => {
  const reasons = await inCluster(async ({ cluster, a, b }) => {
    const token = (await a.leases.acquire('oven', { lease, once: true, ttlMs: 60_000 })).token as number;
    const held = [
      await reasonOf(b.leases.renew(lease, { token })),
      await reasonOf(b.leases.acquire('oven', { lease, once: true })),
    ];
    await b.leases.release(lease);
    cluster.leader?.kill();
    const once = await reasonOf(a.leases.acquire('oven', { lease, once: true }));
    await a.leases.acquire('oven', { lease });
    return [...held, once, await reasonOf(a.leases.renew(lease, { token }))];
  });
  t.deepEqual(reasons, ['done', 'done', 'lease-ended', 'lease-ended']);
});

test('releaseUnlessRenewed keeps a lease that was renewed within the time, or joined by another client', async (t) => {
  const results = await inCluster(async ({ a, b, pause }) => {
    await a.leases.acquire('oven', { lease, ttlMs: 60_000 });
    await pause(5_000);
    await b.leases.renew(lease);
    await pause(1_000);
    const results = [
      await a.leases.releaseUnlessRenewed(lease, 2_000),
      await a.leases.releaseUnlessRenewed(lease, 500),
    ];
    const left = (await a.locks.list()).length;
    await a.leases.acquire('oven', { lease, ttlMs: 60_000 });
    await b.leases.acquire('oven', { lease });
    await a.leases.acquire('oven', { lease });
    return [
      ...results,
      left,
      await a.leases.releaseUnlessRenewed(lease, 0),
      await b.leases.releaseUnlessRenewed(lease, 0),
    ];
  });
  t.deepEqual(results, [false, true, 0, false, true]);
});

test('releaseUnlessRenewed counts the time for which its machine is suspended, and still releases an idle lease', async (t) => {
  const results = await inCluster(async ({ cluster, a, pause }) => {
    const { client, life } = cluster.connect({ host: { name: 'laptop', now: () => cluster.events.now } });
    await client.leases.acquire('oven', { lease, ttlMs: 60_000 });
    const results = [];
    for (const isRenewed of [true, false]) {
      await pause(5_000);
      const heal = cluster.isolate(life.name);
      const released = client.leases.releaseUnlessRenewed(lease, 1_000);
      await pause(10);
      cluster.events.sleep(life);
      if (isRenewed) await a.leases.renew(lease);
      await pause(5_000);
      heal();
      cluster.events.resume(life);
      results.push(await released);
    }
    return results;
  });
  t.deepEqual(results, [false, true]);
});

test('releaseUnlessRenewed learns its outcome within a timeout of a few round trips', async (t) => {
  const results = await inCluster(
    async ({ cluster, a }) => {
      await a.kv.put('the cluster', 'has formed');
      const { client } = cluster.connect({ timeoutMs: 700 });
      await client.leases.acquire('oven', { lease, ttlMs: 60_000 });
      return [await client.leases.releaseUnlessRenewed(lease, 0), (await a.locks.list()).length];
    },
    { latencyMs: [45, 45] },
  );
  t.deepEqual(results, [true, 0]);
});

test('an acquire without a wait gets a free lock although slow disks delay its entry', async (t) => {
  const tokens = await inCluster(async ({ cluster, a }) => {
    await a.kv.put('a', 'b');
    for (const { disk } of cluster.servers) disk.syncMs = [200, 300];
    const tokens = [];
    for (const lock of ['a', 'b', 'c']) tokens.push((await a.leases.acquire(lock, { waitMs: 0 })).token);
    return tokens;
  });
  t.deepEqual(tokens, [1, 2, 3]);
});

test('a waiting acquire fails with lease-ended when another client releases its lease', async (t) => {
  const reason = await inCluster(async ({ a, b, pause }) => {
    await b.lock('oven');
    const waiting = reasonOf(a.leases.acquire('oven', { lease }));
    await pause(500);
    await b.leases.release(lease);
    return waiting;
  });
  t.is(reason, 'lease-ended');
});
