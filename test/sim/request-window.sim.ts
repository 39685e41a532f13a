// A client with more requests than its servers or its link can take at once. All times are simulated.

import test from 'ava';
import { UnreachableError } from '#core/base/errors.ts';
import type { Client } from '#core/client/client.ts';
import { inCluster, reasonOf } from '../support/simulated.ts';

const times = <T>(length: number, call: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => call(at));

const CALLS: Record<string, (client: Client, number: number) => Promise<unknown>> = {
  reads: (client) => client.kv.get('key'),
  'stale reads': (client) => client.kv.get('key', { stale: true }),
  writes: (client) => client.kv.put('key', 'value'),
  'lock cycles': async (client, number) => (await client.lock(`lock-${number}`)).release(),
};

for (const [name, call] of Object.entries(CALLS))
  test.serial(
    `${name} that start faster than the leader reads datagrams all succeed, and cost no lock`,
    (t) =>
      inCluster(async ({ cluster, a, b, pause }) => {
        const locks = [await a.lock('own'), await b.lock('other')];
        for (const { life } of cluster.servers) life!.datagramMs = 2;
        const calls: Promise<unknown>[] = [];
        for (; calls.length < 1_500; await pause(1.5)) calls.push(call(a, calls.length));
        await Promise.all(calls);
        t.true(locks.every(({ held }) => held));
      }),
  );

test.serial('a path that becomes longer is not taken for a queue', (t) =>
  inCluster(async ({ cluster, a }) => {
    await a.kv.put('key', 'value');
    await a.kv.get('key');
    for (const { host } of cluster.servers)
      cluster.network.links.set(`${host}>client-1`, { delayMs: 200, loss: 0, bytesPerMs: Infinity });
    const startedAt = cluster.events.now;
    await Promise.all(times(1_000, () => a.kv.get('key')));
    const roundTrips = (cluster.events.now - startedAt) / 200;
    t.true(roundTrips < 10, `${roundTrips} round trips`);
  }),
);

test.serial('a read passes writes that wait for stalled disks', (t) =>
  inCluster(async ({ cluster, a, pause }) => {
    await a.kv.put('key', 'old');
    for (const { disk } of cluster.servers) disk.stalledUntil = cluster.events.now + 900;
    const writes = times(300, () => a.kv.put('key', 'new'));
    await pause(1);
    t.like(await a.kv.get('key'), { value: 'old' });
    await Promise.all(writes);
  }),
);

test.serial(
  'without a leader, a stale read passes a full window, and a write behind it fails definitely',
  (t) =>
    inCluster(async ({ cluster, a, pause }) => {
      await a.kv.put('key', 'value');
      for (const server of cluster.servers.filter((each) => each !== cluster.leader)) server.kill();
      await pause(2_000);
      let failedReads = 0;
      const reads = times(200, () => a.kv.get('key').catch(() => failedReads++));
      const write = a.kv.put('key', 'other').catch((error: unknown) => error);
      t.like(await a.kv.get('key', { stale: true }), { value: 'value' });
      t.is(failedReads, 0);
      t.true((await write) instanceof UnreachableError);
      t.regex(String(await write), /waited behind.*no leader/);
      await Promise.all(reads);
    }),
);

test.serial('requests behind a full window survive a failover, and each write takes effect once', (t) =>
  inCluster(async ({ cluster, a }) => {
    await a.logs.create('log');
    cluster.leader!.kill();
    await Promise.all([...times(200, () => a.kv.get('key')), ...times(100, () => a.append('log', 'x'))]);
    t.is((await a.read('log')).records.length, 100);
  }),
);

/** More than the largest datagram. */
const LARGE = 'x'.repeat(20_000);

test.serial('reads with large responses that a dropout has lost are repeated together', (t) =>
  inCluster(async ({ cluster, a, pause }) => {
    await a.kv.put('key', LARGE);
    await a.kv.get('key');
    const [heal, startedAt] = [cluster.isolate('client-1'), cluster.events.now];
    const reads = times(60, () => a.kv.get('key'));
    await pause(10);
    heal();
    await Promise.all(reads);
    t.true(cluster.events.now - startedAt < 500, `${cluster.events.now - startedAt} ms`);
  }),
);

test.serial('large responses reopen a window that one late read has closed', (t) =>
  inCluster(async ({ cluster, a, pause }) => {
    const delayBy = (delayMs: number) => {
      for (const { host } of cluster.servers)
        cluster.network.links.set(`${host}>client-1`, { delayMs, loss: 0, bytesPerMs: Infinity });
    };
    delayBy(50);
    await a.kv.put('key', LARGE);
    await pause(2_000);
    for (const delayMs of [50, 50, 300]) {
      delayBy(delayMs);
      await a.kv.get('small');
    }
    delayBy(50);
    const startedAt = cluster.events.now;
    await Promise.all(times(300, () => a.kv.get('key')));
    const roundTrips = (cluster.events.now - startedAt) / 50;
    t.true(roundTrips < 20, `${roundTrips} round trips`);
  }),
);

test.serial(
  'reads that exceed a link’s rate for longer than their timeout still use it, and cost no lock',
  (t) =>
    inCluster(async ({ cluster, pause }) => {
      const { client, life } = cluster.connect({ timeoutMs: 2_000 });
      await client.kv.put('key', 'x'.repeat(1_000));
      const lock = await client.lock('own');
      for (const { host } of cluster.servers)
        cluster.network.links.set(`${host}>${life.name}`, {
          delayMs: 2,
          loss: 0,
          bytesPerMs: 100,
          queueMs: 3_000,
        });
      const reads: Promise<string>[] = [];
      for (; reads.length < 1_500; await pause(4)) reads.push(reasonOf(client.kv.get('key')));
      // The link carries about 180 responses while the last 500 reads start.
      const served = (await Promise.all(reads)).slice(-500).filter((reason) => reason === 'done');
      t.true(
        served.length > 140 && lock.held,
        `${served.length} were served, and the lock is held: ${lock.held}`,
      );
    }),
);

test.serial('a program’s own busy event loop is not taken for a queue', (t) =>
  inCluster(async ({ cluster, pause }) => {
    const { client, life } = cluster.connect();
    await client.kv.put('key', 'value');
    await client.kv.get('key');
    let isDone = false;
    const reads = Promise.all(times(1_000, () => client.kv.get('key'))).finally(() => (isDone = true));
    let turns = 0;
    // Blocks of one length would count as distance.
    for (await pause(0.01); !isDone; turns++) {
      const blockMs = 150 + 20 * (turns % 3);
      life.busyUntil = cluster.events.now + blockMs;
      await pause(blockMs + 0.01);
    }
    await reads;
    t.true(turns < 6, `${turns} turns`);
  }),
);

test.serial('the time that a program spends on earlier responses makes no waiting read time out', (t) =>
  inCluster(async ({ cluster }) => {
    const { client, life } = cluster.connect({ timeoutMs: 2_000 });
    await client.kv.put('key', 'value');
    const reads = times(600, () => client.kv.get('key'));
    await reads[0];
    life.busyUntil = cluster.events.now + 3_000;
    await t.notThrowsAsync(Promise.all(reads));
  }),
);

test.serial('the round trips in which the window grows make no read time out', (t) =>
  inCluster(async ({ cluster, a, pause }) => {
    await a.kv.put('key', 'value');
    const { client, life } = cluster.connect({ timeoutMs: 500 });
    await client.kv.get('key');
    for (const { host } of cluster.servers)
      cluster.network.links.set(`${host}>${life.name}`, { delayMs: 200, loss: 0, bytesPerMs: Infinity });
    await pause(2_000);
    await t.notThrowsAsync(Promise.all(times(2_000, () => client.kv.get('key'))));
  }),
);

test.serial('close completes the reads that wait for the window, unless the servers are gone', (t) =>
  inCluster(async ({ cluster, a, b }) => {
    for (const client of [a, b]) await client.kv.put('key', 'value');
    await Promise.all([...times(500, () => a.kv.get('key')), a.close()]);
    for (const server of cluster.servers) server.kill();
    const reads = Promise.allSettled(times(500, () => b.kv.get('key')));
    await b.close();
    t.regex(String(((await reads).at(-1) as PromiseRejectedResult).reason), /closed/);
  }),
);
