// Fenced log maintenance and kept lifetimes, also on data and requests from before cluster version 6.

import test from 'ava';
import type { Client } from '#core/client/client.ts';
import type { WriteOptions } from '#core/client/options/types.ts';
import { needsNextVersion } from '#core/client/request/outcome.ts';
import { loadRelease } from '#sim/cli/releases.ts';
import { PREVIOUS_RELEASE } from '#sim/release-list.ts';
import { Life } from '#sim/world/events.ts';
import { inCluster, reasonOf, type Scene } from '../support/simulated.ts';

const previous = await loadRelease(PREVIOUS_RELEASE);

/** Today's servers raise such a cluster when they start. */
const AT_VERSION_5 = { version: 5, release: previous };

const oldClient = ({ cluster }: Scene): Client =>
  new previous.library.Client(
    cluster.ports(new Life('old'), { library: previous.library, address: '10.2.0.1:10000' }),
  );

/** Starts today's servers on the disks. */
async function restart({ cluster, until }: Scene): Promise<void> {
  for (const server of cluster.servers) {
    server.kill();
    server.release = null;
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

test('only a stale token prevents a trim, a deletion or a change of retention', (t) =>
  inCluster(async ({ a, b }) => {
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
  }));

test('a fenced trim succeeds although its first attempt is lost', (t) =>
  inCluster(async ({ cluster, a, pause }) => {
    const lock = await a.lock('books', { ttlMs: 60_000 });
    await a.logs.create('books');
    await a.append('books', 'old');
    const heal = cluster.isolate('client-1');
    await Promise.all([a.logs.trim('books', 1, { lock }), pause(500).then(heal)]);
    t.deepEqual((await a.read('books')).records, []);
  }));

test('a holder trims a log on full disks', (t) =>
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
    { reserveBytes: 1_048_576 },
  ));

test('a fenced deletion and an increment are executed once, even if the raise precedes their retry', (t) =>
  inCluster(async (scene) => {
    const { a } = scene;
    const token = { lock: 'books', token: (await a.lock('books', { ttlMs: 60_000 })).token };
    const send = ({ logs, kv }: Client) =>
      Promise.all([
        logs.delete('books', { token, idempotencyKey: 'delete' }),
        kv.add('count', 1, { idempotencyKey: 'add' }),
      ]);
    await a.logs.create('books');
    const results = await send(oldClient(scene));
    await a.logs.create('books');
    await restart(scene);
    t.deepEqual(await send(a), results);
    t.is((await a.read('books')).count, 0);
  }, AT_VERSION_5));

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

test('a leader of the previous release at version 5 refuses a fenced trim, which then deletes nothing', (t) =>
  inCluster(async ({ a }) => {
    const lock = await a.lock('books');
    await a.logs.create('books');
    await a.append('books', 'old');
    for (const call of maintain(a, 'books', { lock })) {
      const error = await t.throwsAsync(call, { message: /bramble cluster-version raise/ });
      t.true(needsNextVersion(error));
    }
    t.is((await a.read('books')).records.length, 1);
  }, AT_VERSION_5));

for (const snapshotAfterEntries of [5, 100_000])
  test(`after the raise, kept lifetimes outlast a restart, with a snapshot every ${snapshotAfterEntries} entries`, (t) =>
    inCluster(
      async (scene) => {
        const { a, pause } = scene;
        const old = oldClient(scene);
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
        await restart(scene);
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
      { ...AT_VERSION_5, snapshotAfterEntries },
    ));
