// An idle cluster slows its heartbeats and shortens its log in memory, without risk to the locks that it holds. A trickle
// of requests keeps the slow heartbeats.

import test from 'ava';
import {
  ELECTION_TIMEOUT_CEILING_MS,
  ELECTION_TIMEOUT_FLOOR_MS,
  FAILOVER_BOUND_MS,
  IDLE_AFTER_MS,
  KILL_GRACE_FRACTION,
  TRICKLE_REQUESTS_MAX,
  TTL_DEFAULT_MS,
} from '#core/base/limits.ts';
import { inCluster, type Scene } from '../support/simulated.ts';

const IDLE_MS = IDLE_AFTER_MS + 1_500;

const timeoutsOf = ({ cluster }: Scene) => [
  ...new Set(cluster.servers.map(({ server }) => server?.inside.raft.electionTimeoutMs)),
];

const leaderTimeoutOf = ({ cluster }: Scene) => cluster.leader?.server?.inside.raft.electionTimeoutMs;

/** Starts a call at each interval, until the returned function is called. */
function startCalls({ pause }: Scene, intervalMs: number, call: () => Promise<unknown>): () => Promise<void> {
  let isRunning = true;
  const done = (async () => {
    while (isRunning) await Promise.all([call(), pause(intervalMs)]);
  })();
  return () => {
    isRunning = false;
    return done;
  };
}

async function datagramsPerSecond({ cluster, pause }: Scene): Promise<number> {
  const before = cluster.network.sent;
  await pause(10_000);
  return (cluster.network.sent - before) / 10;
}

test.serial(
  'a load of writes or reads ends idleness at once, but renewals, watches and lock listings do not',
  (t) =>
    inCluster(async (scene) => {
      const { a, b, cluster, pause } = scene;
      await b.lock('held');
      const change = b.kv.watch('watched')[Symbol.asyncIterator]().next();
      const { term } = cluster;
      for (let count = 0; count < 10; count++) {
        await pause(IDLE_MS + 17 * count);
        for (let call = 0; call <= TRICKLE_REQUESTS_MAX; call++) await a.locks.list();
        t.deepEqual(timeoutsOf(scene), [ELECTION_TIMEOUT_CEILING_MS]);
        for (let call = 0; call <= TRICKLE_REQUESTS_MAX; call++)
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

test.serial('a trickle costs the datagrams of an idle cluster, and those of its own requests', (t) =>
  inCluster(async (scene) => {
    const { a, pause } = scene;
    await a.logs.create('log');
    await pause(IDLE_MS);
    const idle = await datagramsPerSecond(scene);
    for (const [perSecond, call] of [
      [1, () => a.append('log', 'reading')],
      [3, () => a.append('log', 'reading')],
      [1, () => a.logs.list()],
    ] as const) {
      const stop = startCalls(scene, 1_000 / perSecond, call);
      const own = (await datagramsPerSecond(scene)) - idle;
      t.true(own < 8 * perSecond, `${own} datagrams per second for ${perSecond} of ${call}`);
      t.deepEqual(timeoutsOf(scene), [ELECTION_TIMEOUT_CEILING_MS]);
      await stop();
    }
  }),
);

test.serial('ten writes per second keep the short timeout, and a trickle after them does not', (t) =>
  inCluster(async (scene) => {
    const { a, pause } = scene;
    await pause(IDLE_MS);
    for (const [intervalMs, timeoutMs] of [
      [100, ELECTION_TIMEOUT_FLOOR_MS],
      [1_000, ELECTION_TIMEOUT_CEILING_MS],
    ] as const) {
      const stop = startCalls(scene, intervalMs, () => a.kv.put('key', 'value'));
      await pause(IDLE_MS);
      for (let count = 0; count < 20; count++, await pause(130)) t.deepEqual(timeoutsOf(scene), [timeoutMs]);
      await stop();
    }
  }),
);

test.serial('a load that varies around a trickle causes no election', (t) =>
  inCluster(async ({ a, cluster, pause }) => {
    await a.kv.put('key', 'value');
    const { term } = cluster;
    for (let count = 0; count < 200; count++) {
      await a.kv.put('key', 'value');
      await pause(220 + 90 * Math.sin(count / 8));
    }
    t.is(cluster.term, term);
  }),
);

test.serial('a trickle keeps the short timeout if the disks are too slow for an idle failover', (t) =>
  inCluster(async (scene) => {
    const { a, cluster, pause } = scene;
    await a.kv.put('key', 'value');
    // The leader commits quickly with the other follower, but a failover needs this one's vote.
    cluster.followers[0]!.disk.syncMs = [250, 250];
    const stop = startCalls(scene, 1_000, () => a.kv.put('key', 'value'));
    await pause(2 * IDLE_MS);
    t.is(leaderTimeoutOf(scene), ELECTION_TIMEOUT_FLOOR_MS);
    await stop();
    await pause(IDLE_MS);
    t.is(leaderTimeoutOf(scene), ELECTION_TIMEOUT_CEILING_MS);
  }),
);

test.serial('a command under a lock with the default TTL keeps running through failovers in a trickle', (t) =>
  inCluster(async (scene) => {
    const { a, b, cluster, pause } = scene;
    const lock = await a.lock('held');
    const stop = startCalls(scene, 1_000, () => b.kv.put('key', 'value'));
    let leftMs = TTL_DEFAULT_MS;
    for (let count = 0; count < 12; count++) {
      await pause(IDLE_MS + 83 * count);
      t.is(leaderTimeoutOf(scene), ELECTION_TIMEOUT_CEILING_MS);
      const { leader } = cluster;
      leader?.kill();
      for (let ms = 0; ms < TTL_DEFAULT_MS; ms += 20, await pause(20))
        leftMs = Math.min(leftMs, lock.held ? lock.remainingMs : 0);
      leader?.start();
    }
    t.true(leftMs > TTL_DEFAULT_MS * KILL_GRACE_FRACTION, String(leftMs));
    await stop();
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
