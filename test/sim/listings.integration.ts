// Listings of several pages on simulated servers, while other clients write.

import test from 'ava';
import { KV_CHANGES_KEPT } from '#core/base/limits.ts';
import type { Client } from '#core/client/client.ts';
import type { Write } from '#core/client/options/types.ts';
import type { KvEntry } from '#core/wire/client-messages.ts';
import { Cluster, simulated } from '../support/simulated.ts';

const newCluster = (): Cluster => new Cluster(1, { latencyMs: [0.1, 0.5], syncMs: [0.5, 2] });
const numbers = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

/** Runs a new client to its end, while another one repeats `meanwhile`. */
function run<T>(
  cluster: Cluster,
  work: (client: Client) => Promise<T>,
  meanwhile?: (client: Client) => Promise<unknown>,
): T {
  let isOver = false;
  if (meanwhile !== undefined) {
    let rounds = 0;
    cluster.client(async (client) => {
      for (; !isOver; rounds++) await meanwhile(client);
    });
    cluster.pass(() => rounds > 0, 30_000);
  }
  const result = cluster.run(work, 30_000);
  isOver = true;
  return result;
}

/** Three pages of keys. The first and the last key hold numbers whose sum is 0. */
function accounts(): Cluster {
  const cluster = newCluster();
  const padding = numbers(9).map((at) => ({ put: `m${at}`, value: 'x'.repeat(60_000) }));
  run(cluster, (client) => client.write(padding));
  return cluster;
}
const TRANSFER: Write[] = [
  { add: 'a', by: -1 },
  { add: 'z', by: 1 },
];
const sumOf = (entries: readonly KvEntry[]): number =>
  Number(entries[0]?.value) + Number(entries.at(-1)?.value);

for (const event of ['nothing else happens', 'the leader dies', 'a follower serves it'] as const) {
  test(`kv.snapshot: shows whole transactions and their revision if ${event}`, (t) =>
    simulated(() => {
      const cluster = accounts();
      let pages = 0;
      const onProgress = (): void => {
        if (++pages === 1 && event === 'the leader dies') cluster.leader?.kill();
      };
      const stale = event === 'a follower serves it';
      if (stale) run(cluster, (client) => client.members.transferLeader('n2'));
      const { entries, revision } = run(
        cluster,
        async (client) => {
          await new Promise<void>((resolve) => client.clock.after(10, resolve));
          return client.kv.snapshot('', { stale, onProgress });
        },
        (client) => client.write(TRANSFER),
      );
      t.deepEqual([entries.length, sumOf(entries), revision, pages], [11, 0, entries.at(-1)?.revision, 3]);
    }));
}

test('kv.snapshot: needs one pass even if more keys change between two pages than the servers remember', (t) =>
  simulated(() => {
    const cluster = accounts();
    run(cluster, (client) => client.write(TRANSFER));
    let pages = 0;
    let entries: readonly KvEntry[] = [];
    const reader = cluster.client(async (client) => {
      const onProgress = (): void => {
        if (++pages === 1) for (const { node } of cluster.servers) cluster.network.cut('client-3', node, 1);
      };
      ({ entries } = await client.kv.snapshot('', { onProgress }));
    });
    cluster.pass(() => pages === 1, 30_000);
    const many = numbers(64).flatMap(() => TRANSFER);
    run(cluster, (client) =>
      Promise.all(numbers(KV_CHANGES_KEPT / many.length + 1).map(() => client.write(many))),
    );
    for (const { node } of cluster.servers) cluster.network.cut('client-3', node, -1);
    cluster.pass(() => reader.isDone, 30_000);
    t.deepEqual([entries[0]?.value, entries.at(-1)?.value, pages], ['-1', '1', 3]);
  }));

test('logs.list: shows whole transactions', (t) =>
  simulated(() => {
    const cluster = newCluster();
    const names = ['a', ...numbers(1_000).map((at) => `m${at}`), 'z'];
    run(cluster, (client) => Promise.all(names.map((name) => client.logs.create(name))));
    const differences = run(
      cluster,
      async (client) => {
        const found = [];
        while (found.length < 5) {
          const logs = await client.logs.list();
          found.push(Number(logs[0]?.count) - Number(logs.at(-1)?.count));
        }
        return found;
      },
      (client) => client.write(['a', 'z'].map((append) => ({ append, data: 'x' }))),
    );
    t.deepEqual(differences, [0, 0, 0, 0, 0]);
  }));

test('locks.list: never misses a client that always holds one of two locks', (t) =>
  simulated(() => {
    const cluster = newCluster();
    const ttlMs = 60_000;
    run(cluster, (client) => Promise.all(numbers(400).map((at) => client.lock(`m${at}`, { ttlMs }))));
    let held: { name: string; release(): Promise<void> } | null = null;
    const counts = run(
      cluster,
      async (client) => {
        const found = [];
        while (found.length < 20) found.push((await client.locks.list()).length);
        t.is((await client.locks.list(150)).length, 150);
        return found;
      },
      async (client) => {
        const before = held;
        held = await client.lock(before?.name === 'a' ? 'z' : 'a', { ttlMs });
        await before?.release();
      },
    );
    t.is(Math.min(...counts), 401);
  }));
