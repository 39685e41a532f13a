// Reading and resetting a key's remaining TTL.

import test from 'ava';
import { inCluster, reasonOf } from '../support/simulated.ts';

const seconds = (ms: number | null | undefined) => (typeof ms === 'number' ? Math.round(ms / 1_000) : ms);

test('kv.ttl and kv.page: report the remaining time, also of an ephemeral key', async (t) => {
  const found = await inCluster(async ({ a, pause }) => {
    const lock = await a.lock('owner');
    await a.kv.put('both', 'v', { lock, bound: true, ttlMs: 30_000 });
    await a.kv.put('ephemeral', 'v', { lock, bound: true });
    await a.kv.put('permanent', 'v');
    await a.kv.put('timed', 'v', { ttlMs: 60_000 });
    await pause(10_000);
    const { entries } = await a.kv.page();
    return {
      ttls: (await Promise.all(entries.map(({ key }) => a.kv.ttl(key)))).map(seconds),
      listed: entries.map(({ ttlMs }) => seconds(ttlMs)),
      owned: entries.map(({ owner }) => owner !== undefined),
      absent: [await reasonOf(a.kv.ttl('time')), await reasonOf(a.kv.ttl('z'))],
    };
  });
  t.deepEqual(found, {
    ttls: [20, null, null, 50],
    listed: [20, undefined, undefined, 50],
    owned: [true, true, false, false],
    absent: ['no-such-key', 'no-such-key'],
  });
});

test('kv.touch: lengthens, shortens or sets the TTL, and keeps the value, the revision and the owner', async (t) => {
  await inCluster(async ({ a, pause }) => {
    const lock = await a.lock('owner');
    const { revision } = await a.kv.put('longer', 'v', { ttlMs: 5_000 });
    await a.kv.put('shorter', 'v', { ttlMs: 3_600_000 });
    await a.kv.put('permanent', 'v');
    const last = await a.kv.put('ephemeral', 'v', { lock, bound: true });
    t.deepEqual(await a.kv.touch('longer', 20_000, { ifRevision: revision }), { revision });
    await a.write([
      { touch: 'shorter', ttlMs: 5_000 },
      { touch: 'permanent', ttlMs: 5_000 },
      { touch: 'ephemeral', ttlMs: 60_000 },
    ]);
    t.is((await a.kv.snapshot()).revision, last.revision, 'a watch has nothing to report');
    await pause(10_000);
    await lock.release({ durable: true });
    t.deepEqual((await a.kv.snapshot()).entries, [{ key: 'longer', value: 'v', revision }]);
    await pause(11_000);
    t.is(await reasonOf(a.kv.touch('longer', 1_000)), 'no-such-key');
  });
});

test('kv.touch: a retry with the same idempotency key does not extend the TTL again', async (t) => {
  const ttlMs = await inCluster(async ({ a, b, pause }) => {
    await a.kv.put('k', 'v');
    await a.kv.touch('k', 60_000, { idempotencyKey: 'once' });
    await pause(10_000);
    await b.kv.touch('k', 60_000, { idempotencyKey: 'once' });
    return a.kv.ttl('k');
  });
  t.is(seconds(ttlMs), 50);
});

test('kv.touch: refuses a false condition, a stale fencing token, a bad TTL and the fields of put', async (t) => {
  await inCluster(async ({ a }) => {
    await a.kv.put('k', 'v');
    t.is(await reasonOf(a.kv.touch('k', 1, { ifRevision: 99 })), 'revision-differs');
    t.is(await reasonOf(a.kv.touch('k', 1, { token: { lock: 'l', token: 99 } })), 'token-not-current');
    for (const ttlMs of [0, 1.5, undefined])
      t.is(await reasonOf(a.kv.touch('k', ttlMs as number)), 'bad-ttl');
    await t.throwsAsync(a.write([{ touch: 'k', ttlMs: 1, value: 'w' }]), { message: /"value" is for put/ });
    t.is(await a.kv.ttl('k'), null);
  });
});
