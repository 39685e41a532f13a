// An idle cluster slows its heartbeats and shortens its log in memory, without risk to the locks that it holds.

import test from 'ava';
import {
  ELECTION_TIMEOUT_CEILING_MS,
  ELECTION_TIMEOUT_FLOOR_MS,
  FAILOVER_BOUND_MS,
  IDLE_AFTER_MS,
} from '#core/base/limits.ts';
import { inCluster, type Scene } from '../support/simulated.ts';

const IDLE_MS = IDLE_AFTER_MS + 1_500;

const timeoutsOf = ({ cluster }: Scene) => [
  ...new Set(cluster.servers.map(({ server }) => server?.inside.raft.electionTimeoutMs)),
];

test.serial('a write or a read ends idleness at once, but renewals, watches and lock listings do not', (t) =>
  inCluster(async (scene) => {
    const { a, b, cluster, pause } = scene;
    await b.lock('held');
    const change = b.kv.watch('watched')[Symbol.asyncIterator]().next();
    const { term } = cluster;
    for (let count = 0; count < 10; count++) {
      await pause(IDLE_MS + 17 * count);
      await a.locks.list();
      t.deepEqual(timeoutsOf(scene), [ELECTION_TIMEOUT_CEILING_MS]);
      await (count % 2 === 0 ? a.kv.put('key', 'value') : a.kv.get('key'));
      await pause(5);
      t.deepEqual(timeoutsOf(scene), [ELECTION_TIMEOUT_FLOOR_MS]);
    }
    t.is(cluster.term, term);
    await a.kv.put('watched', 'value');
    await change;
  }),
);

test.serial('an idle cluster sends fewer than 60 datagrams per second', (t) =>
  inCluster(async ({ cluster, pause }) => {
    const sent = () =>
      cluster.servers
        .flatMap(({ server }) => server?.status().metrics ?? [])
        .reduce((sum, { name, value }) => sum + (name.startsWith('peer_sent.') ? value : 0), 0);
    await pause(2 * IDLE_MS);
    const before = sent();
    await pause(10_000);
    const perSecond = (sent() - before) / 10;
    t.true(perSecond > 0 && perSecond < 60, String(perSecond));
  }),
);

test.serial('a holder with the default TTL keeps its lock through failovers from idleness', (t) =>
  inCluster(async (scene) => {
    const { a, cluster, pause } = scene;
    const lock = await a.lock('held');
    // The kills fall at every phase of the heartbeats and the renewals.
    for (let count = 0; count < 60; count++) {
      await pause(IDLE_MS + 13 * count);
      t.deepEqual(timeoutsOf(scene), [ELECTION_TIMEOUT_CEILING_MS]);
      const { leader } = cluster;
      leader?.kill();
      await pause(FAILOVER_BOUND_MS);
      t.truthy(cluster.leader);
      await pause(FAILOVER_BOUND_MS);
      t.true(lock.held, `failover ${count}`);
      leader?.start();
    }
  }),
);

test.serial('a follower that missed what the idle servers have dropped from memory catches up', (t) =>
  inCluster(async ({ a, cluster, pause }) => {
    await a.logs.create('log');
    const [follower] = cluster.followers;
    follower?.kill();
    for (let count = 0; count < 20; count++) await a.append('log', 'x'.repeat(100_000));
    const { raft } = cluster.leader!.server!.inside;
    t.is(raft.log.snapshotIndex, 0);
    await pause(IDLE_MS);
    t.deepEqual([raft.log.lastIndex - raft.log.snapshotIndex, raft.snapshotIndex], [10, 0]);
    follower?.start();
    await pause(10_000);
    t.is(follower?.server?.inside.machine.log('log')?.count, 20);
  }),
);
