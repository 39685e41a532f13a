// A long poll outlasts failovers and lost responses, also with the servers of the previous release, and still reports an outage.

import test from 'ava';
import { UnreachableError } from '#core/base/errors.ts';
import { LONG_POLL_MS_DEFAULT, REQUEST_TIMEOUT_MS } from '#core/base/timeouts.ts';
import type { Client } from '#core/client/client.ts';
import { samplerOf, TODAY } from '#sim/cli/grid-results.ts';
import { loadReleases } from '#sim/cli/releases.ts';
import type { ReaderSituation } from '#sim/search/readers.ts';
import { inCluster, reasonOf } from '../support/simulated.ts';

const startReaders = (client: Client): Promise<unknown>[] => [
  client.tail('log', { follow: true }).next(),
  client.kv.watch('key').next(),
];

const change = (client: Client) =>
  client.write([
    { append: 'log', data: 'record' },
    { put: 'key', value: 'value' },
  ]);

for (const release of [null, ...(await loadReleases())])
  test(`idle readers and a consumer outlast rolling restarts of ${release?.name ?? 'today’s'} servers`, (t) =>
    inCluster(async ({ cluster, a, b, pause, until }) => {
      for (const server of cluster.servers) {
        server.kill();
        server.release = release;
        server.start();
      }
      await b.logs.create('log');
      const consumed = Promise.withResolvers<void>();
      const consuming = a.consumers.consume('log', 'consumer', () => consumed.resolve());
      const readers = [...startReaders(a), Promise.race([consumed.promise, consuming])].map(reasonOf);
      for (const how of ['stop', 'stop', 'kill', 'kill'] as const) {
        await pause(5_000);
        await until(() => cluster.leader);
        const { leader } = cluster;
        leader?.[how]();
        await pause(3_000);
        leader?.start();
      }
      await pause(15_000);
      await change(b);
      t.deepEqual(await Promise.all(readers), ['done', 'done', 'done']);
    }));

test('idle readers with a short timeout outlast the loss of the response that ends their poll', (t) =>
  inCluster(async ({ cluster, b, pause }) => {
    await b.logs.create('log');
    const { client, life } = cluster.connect({ timeoutMs: 1_000 });
    const readers = startReaders(client).map(reasonOf);
    await pause(LONG_POLL_MS_DEFAULT - 100);
    await pause(200).then(cluster.network.block(cluster.servers, [life.name]));
    await pause(5_000);
    await change(b);
    t.deepEqual(await Promise.all(readers), ['done', 'done']);
  }));

for (const [outage, downCount] of [
  ['all servers are down', 3],
  ['the leader has lost its majority', 2],
] as const)
  test(`idle readers report it at their deadline if ${outage}`, (t) =>
    inCluster(async ({ cluster, a, pause }) => {
      await a.logs.create('log');
      const startedAt = cluster.events.now;
      const readers = startReaders(a).map((reader) => reader.catch((error: unknown) => error));
      await pause(3_000);
      for (const server of [...cluster.followers, cluster.leader].slice(0, downCount)) server?.kill();
      for (const error of await Promise.all(readers)) t.true(error instanceof UnreachableError);
      t.is(
        Math.round((cluster.events.now - startedAt) / 1_000),
        (LONG_POLL_MS_DEFAULT + REQUEST_TIMEOUT_MS) / 1_000,
      );
    }));

test('crashes of the leader end none of the search’s readers', async (t) => {
  const failovers = { how: 'kill', count: 3, atMs: 6_000, gapMs: 8_000 } as const;
  const situation: ReaderSituation = { type: 'readers', timeoutMs: 10_000, failovers, changes: [] };
  const sample = samplerOf(situation);
  for (const run of await sample(TODAY, 3)) t.like(run, { failedCalls: 0, unknownStates: 0 });
});
