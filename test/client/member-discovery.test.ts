// A client with one seed learns the other members, and follows their changes.

import test from 'ava';
import { MEMBER_LIST_EVERY_MS } from '#core/base/timeouts.ts';
import type { Client } from '#core/client/client.ts';
import type { ServerProcess } from '#sim/world/server-process.ts';
import { type Cluster, inCluster, reasonOf, type Scene } from '../support/simulated.ts';

const GROWING = { size: 1, hasSpare: true };

const clientOf = (cluster: Cluster, { address }: ServerProcess): Client =>
  cluster.connect({ servers: [address] }).client;

const statusRequests = ({ servers }: Cluster): number =>
  servers
    .flatMap(({ server }) => server?.status().metrics ?? [])
    .reduce((sum, { name, value }) => sum + (name === 'request.status' ? value : 0), 0);

/** Adds n2, and kills n1 as soon as it can be removed. Returns a client of n2. */
async function replaceOnlyServer({ cluster, until }: Scene, beforeRemoval = async () => {}): Promise<Client> {
  const [n1, n2] = cluster.servers as [ServerProcess, ServerProcess];
  const { client } = cluster.connect({ servers: [n1.address, n2.address] });
  n2.start();
  await client.members.add('n2', n2.address);
  await until(() => n2.raft?.role === 'follower');
  await beforeRemoval();
  await client.members.remove('n1');
  n1.kill();
  return client;
}

test('a watch, a follower of a log and an idle client outlive their only seed, which led', (t) =>
  inCluster(async ({ cluster, b, pause }) => {
    await b.logs.create('log');
    const seed = cluster.leader as ServerProcess;
    const [idle, monitor] = [clientOf(cluster, seed), clientOf(cluster, seed)];
    const watching = clientOf(cluster, seed).kv.watch('key').next();
    const following = clientOf(cluster, seed).tail('log', { follow: true }).next();
    await pause(2_000);
    t.is((await monitor.status()).servers.length, 1, 'a seed that responds is the only one queried');
    seed.kill();
    await b.write([
      { append: 'log', data: 'record' },
      { put: 'key', value: 'value' },
    ]);
    const calls = [watching, following, idle.kv.get('key')];
    t.deepEqual(await Promise.all(calls.map(reasonOf)), ['done', 'done', 'done']);
    const { leader, servers } = await monitor.status();
    t.is(leader, cluster.leader?.node as string);
    t.like(servers[0], { address: seed.address, status: null });
    await t.throwsAsync(monitor.ping(), { name: 'UnreachableError' });
  }));

test('a holder, a waiter and an idle client follow the replacement of their only server at once', (t) =>
  inCluster(async (scene) => {
    const { cluster, a, b, pause } = scene;
    const { client: idle } = cluster.connect();
    const lock = await a.lock('lock');
    const waiting = b.lock('lock');
    await pause(2_000);
    await replaceOnlyServer(scene);
    await pause(5_000);
    t.true(lock.held);
    await lock.release();
    t.true((await waiting).held);
    t.is(await idle.kv.get('key'), null);
  }, GROWING));

test('a client that has missed every notice learns of a new member with its next request', (t) =>
  inCluster(async (scene) => {
    const { cluster, pause } = scene;
    const { client, life } = cluster.connect();
    await pause(2_000);
    const heal = cluster.network.block(cluster.servers, [life.name]);
    await replaceOnlyServer(scene, () =>
      pause(100)
        .then(heal)
        .then(() => pause(MEMBER_LIST_EVERY_MS)),
    );
    t.is(await client.kv.get('key'), null);
  }, GROWING));

test('a client that knows only a removed server fails with its address, and does not wait for the lock', (t) =>
  inCluster(async (scene) => {
    await replaceOnlyServer(scene);
    const { client } = scene.cluster.connect();
    await t.throwsAsync(client.lock('lock'), { name: 'UnreachableError', message: /10\.0\.0\.1:7700/ });
  }, GROWING));

test('an idle client whose source of members has died follows the changes at another server', (t) =>
  inCluster(
    async ({ cluster, b, pause, until }) => {
      const [n1, n2, n3, n4] = cluster.servers as [
        ServerProcess,
        ServerProcess,
        ServerProcess,
        ServerProcess,
      ];
      const idle = clientOf(cluster, n1);
      await pause(2_000);
      n1.kill();
      await pause(MEMBER_LIST_EVERY_MS + 3_000);
      await b.members.remove('n1');
      n4.start();
      await b.members.add('n4', n4.address);
      await until(() => n4.raft?.role === 'follower');
      for (const server of [n3, n2]) await b.members.remove(server.node);
      for (const server of [n3, n2]) server.kill();
      t.is(await idle.kv.get('key'), null);
    },
    { hasSpare: true },
  ));

test('a client that has started before its cluster learns the members a second after its first response', (t) =>
  inCluster(async ({ cluster, pause, until }) => {
    for (const server of cluster.servers) server.kill();
    const [seed] = cluster.servers as [ServerProcess];
    const client = clientOf(cluster, seed);
    await pause(40_000);
    cluster.start();
    await until(() => cluster.leader);
    await cluster.connect().client.members.transferLeader('n1');
    await client.kv.get('key');
    await pause(1_500);
    seed.kill();
    t.is(await client.kv.get('key'), null);
  }));

test('a short command does not request the members, and an election causes no request', (t) =>
  inCluster(async ({ cluster, pause, until }) => {
    await until(() => cluster.leader);
    await pause(5_000);
    const before = statusRequests(cluster);
    const leader = cluster.leader as ServerProcess;
    const command = clientOf(cluster, leader);
    await command.kv.put('key', 'value');
    await command.close();
    await pause(2_000);
    t.is(statusRequests(cluster), before);
    const locks = await Promise.all(['a', 'b', 'c', 'd'].map((name) => clientOf(cluster, leader).lock(name)));
    await pause(2_000);
    t.is(statusRequests(cluster), before + locks.length);
    leader.kill();
    const atFollowers = statusRequests(cluster);
    await pause(5_000);
    t.is(statusRequests(cluster), atFollowers);
    t.true(locks.every(({ held }) => held));
  }));
