// Fenced log maintenance and kept lifetimes: at cluster version 6, before the raise, and beside the previous release.

import test from 'ava';
import type { Client } from '#core/client/client.ts';
import type { WriteOptions } from '#core/client/options/types.ts';
import { loadRelease } from '#sim/cli/releases.ts';
import { PREVIOUS_RELEASE } from '#sim/release-list.ts';
import { Life } from '#sim/world/events.ts';
import type { Release } from '#sim/world/server-process.ts';
import { inCluster, reasonOf, type Scene } from '../support/simulated.ts';

const previous = await loadRelease(PREVIOUS_RELEASE);

const CLUSTERS = [
  { title: 'at version 6', version: 6, release: null },
  { title: 'before the raise', version: 5, release: null },
  { title: 'on servers of the previous release', version: 5, release: previous },
];

async function restart({ cluster, until }: Scene, release: Release | null = null): Promise<void> {
  for (const server of cluster.servers) {
    server.kill();
    server.release = release;
    server.start();
  }
  await until(() => cluster.leader !== null);
}

async function staleToken(client: Client, name: string): Promise<{ lock: string; token: number }> {
  const lock = await client.lock(name);
  await lock.release();
  return { lock: name, token: lock.token };
}

const maintain = ({ logs }: Client, log: string, options: WriteOptions) => [
  () => logs.keep(log, { bytes: 1_000 }, options),
  () => logs.trim(log, 1, options),
  () => logs.delete(log, options),
];

for (const { title, version, release } of CLUSTERS)
  test(`${title}, only a stale token prevents a trim, a deletion or a change of retention`, (t) =>
    inCluster(async (scene) => {
      const { a, b } = scene;
      await restart(scene, release);
      const stale = await staleToken(a, 'books');
      const lock = await b.lock('books');
      const fill = async (): Promise<void> => {
        await b.logs.create('books', { guard: 'books' });
        await b.append('books', 'written by the successor', { lock });
      };
      const find = async () => (await b.logs.list()).find(({ name }) => name === 'books');
      await fill();
      const before = await find();
      const forced = await a.lock('forced', { ttlMs: 60_000 });
      await b.locks.forceRelease('forced');
      for (const call of maintain(a, 'books', { token: stale }))
        t.is(await reasonOf(call()), 'token-not-current');
      await t.throwsAsync(a.logs.trim('books', 1, { lock: forced }), { message: /forced/ });
      t.false(forced.held);
      t.deepEqual(await find(), before);
      const [other, shared] = [await a.lock('prune'), await a.lock('read', { shared: true })];
      for (const options of [
        {},
        { token: { lock: 'books', token: lock.token } },
        { lock: other },
        { lock: shared },
      ]) {
        const states = [];
        for (const call of maintain(a, 'books', options)) states.push(await call().then(find));
        t.like(states, [{ start: 0, keep: { bytes: 1_000 } }, { start: 1 }, undefined]);
        await fill();
      }
      await t.throwsAsync(b.logs.trim('books', 9, { lock }), { message: /highest allowed value is 1/ });
    }, version));

for (const { title, version, release } of CLUSTERS)
  test(`${title}, a fenced trim succeeds although its first attempt is lost`, (t) =>
    inCluster(async (scene) => {
      const { cluster, a, pause } = scene;
      await restart(scene, release);
      const lock = await a.lock('books', { ttlMs: 60_000 });
      await a.logs.create('books');
      await a.append('books', 'old');
      const heal = cluster.isolate('client-1');
      await Promise.all([a.logs.trim('books', 1, { lock }), pause(500).then(heal)]);
      t.deepEqual((await a.read('books')).records, []);
    }, version));

for (const version of [5, 6])
  test(`at version ${version}, a holder trims a log on full disks`, (t) =>
    inCluster(
      async ({ cluster, a, pause }) => {
        const lock = await a.lock('books');
        await a.logs.create('books');
        await a.append('books', 'old');
        for (const { disk } of cluster.servers) disk.capacityBytes = disk.usedBytes;
        await pause(3_000);
        t.is(await reasonOf(a.append('books', 'new')), 'disk-full');
        await a.logs.trim('books', 1, { lock });
        t.deepEqual((await a.read('books')).records, []);
      },
      { version, reserveBytes: 1_048_576 },
    ));

test('a fenced deletion and an increment are executed once, even if the raise precedes their retry', (t) =>
  inCluster(async ({ a }) => {
    const lock = await a.lock('books');
    const send = () =>
      Promise.all([
        a.logs.delete('books', { lock, idempotencyKey: 'delete' }),
        a.kv.add('count', 1, { idempotencyKey: 'add' }),
      ]);
    await a.logs.create('books');
    const results = await send();
    await a.logs.create('books');
    await a.members.raiseVersion();
    t.deepEqual(await send(), results);
    t.is((await a.read('books')).count, 0);
  }, 5));

test('a fenced change of retention keeps the ages of the records', (t) =>
  inCluster(async ({ a, pause }) => {
    const lock = await a.lock('books');
    await a.logs.create('books', { keep: { ageMs: 60_000 } });
    await a.append('books', 'old');
    await pause(50_000);
    await a.logs.keep('books', { ageMs: 60_001 }, { lock });
    await pause(40_000);
    t.deepEqual((await a.read('books')).records, []);
  }));

for (const { title, release } of CLUSTERS.slice(1))
  test(`${title}, add makes a key permanent, and keepLifetime is refused`, (t) =>
    inCluster(async (scene) => {
      const { kv } = scene.a;
      await restart(scene, release);
      await kv.put('k', '1', { ttlMs: 60_000 });
      const keepLifetime = true;
      for (const call of [
        () => kv.put('k', '2', { keepLifetime }),
        () => kv.cas('k', '1', '2', { keepLifetime }),
        () => scene.a.write([{ put: 'k', value: '2', keepLifetime }]),
      ])
        await t.throwsAsync(call, { message: /cluster-version raise/ });
      t.is((await kv.add('k')).value, 2);
      t.is(await kv.ttl('k'), null);
      await kv.put('k', '3', { keepLifetime: false });
    }, 5));

for (const snapshotAfterEntries of [5, 100_000])
  test(`after the raise, kept lifetimes outlast a restart, with a snapshot every ${snapshotAfterEntries} entries`, (t) =>
    inCluster(
      async (scene) => {
        const { cluster, a, pause } = scene;
        const { library } = previous;
        const old = new library.Client(
          cluster.ports(new Life('old'), { library, address: '10.2.0.1:10000' }),
        );
        const writes: Record<string, (key: string) => Promise<unknown>> = {
          add: (key) => a.kv.add(key),
          'add of the previous release': (key) => old.kv.add(key, 1, { idempotencyKey: key }),
          'keeping cas': (key) => a.kv.cas(key, '1', '2', { keepLifetime: true }),
          'keeping put': (key) => a.kv.put(key, '2', { keepLifetime: true }),
          'keeping transaction': (key) =>
            a.write([{ put: key, value: '1', keepLifetime: true }, { add: key }]),
          'plain cas': (key) => a.kv.cas(key, '1', '2'),
          'plain put': (key) => a.kv.put(key, '2'),
        };
        const names = Object.keys(writes);
        const lock = await a.lock('owner', { ttlMs: 600_000 });
        for (const name of names) {
          await a.kv.put(`ttl/${name}`, '1', { ttlMs: 60_000 });
          await a.kv.put(`bound/${name}`, '1', { lock, bound: true });
        }
        await a.members.raiseVersion();
        await pause(30_000);
        for (const [name, write] of Object.entries(writes))
          await Promise.all([write(`ttl/${name}`), write(`bound/${name}`)]);
        await restart(scene);
        const remaining = async (prefix: string) =>
          (await a.kv.snapshot(prefix)).entries.map(
            ({ key, value }) => `${key.slice(prefix.length)}=${value}`,
          );
        const all = names.map((name) => `${name}=2`);
        t.deepEqual([await remaining('ttl/'), await remaining('bound/')], [all, all]);
        await lock.release();
        t.deepEqual(await remaining('bound/'), ['plain cas=2', 'plain put=2']);
        await pause(59_000);
        t.deepEqual(await remaining('ttl/'), ['plain cas=2', 'plain put=2']);
      },
      { version: 5, snapshotAfterEntries },
    ));
