// Conditions in which a timing rule once failed, and which random runs rarely reach. Each test sets up its conditions
// and tries many moments, so that it does not depend on what a seed draws.

import test from 'ava';
import { failoverMs, renewalMs } from '#core/base/failover-time.ts';
import {
  RENEW_FRACTION,
  ROUND_TRIP_MS_MAX,
  SYNC_MS_MAX,
  TTL_MIN_MS,
  VALUE_BYTES_MAX,
} from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import type { LockHandle } from '#core/index.ts';
import { BYTES_PER_MS_MIN } from '#sim/liveness/conditions.ts';
import { inCluster, type Scene, type Settings } from '../support/simulated.ts';

/** The servers have forgotten earlier conditions after this time. */
const ADAPTED_MS = 35_000;
const HOLDERS = 16;
const PATIENT = { timeoutMs: 600_000 };

/** Runs a scenario on several clusters, which differ in their random draws. */
async function inClusters(
  count: number,
  settings: Settings,
  scenario: (scene: Scene, number: number) => Promise<void>,
): Promise<void> {
  for (let number = 1; number <= count; number++)
    await inCluster((scene) => scenario(scene, number), { ...settings, prng: new Prng(number) });
}

/** Starts holders whose renewals are spread evenly over the renewal interval. */
function startHolders({ cluster, pause }: Scene, ttlMs: number): Promise<LockHandle[]> {
  const hold = async (_: unknown, at: number): Promise<LockHandle> => {
    await pause((at * ttlMs * RENEW_FRACTION) / HOLDERS);
    return cluster.connect(PATIENT).client.lock(`lock-${at}`, { ttlMs });
  };
  return Promise.all(Array.from({ length: HOLDERS }, hold));
}

/** Kills the leader. Returns how long its successor has served when the last overdue renewal is confirmed. */
async function lastRenewalMs({ cluster, until }: Scene, locks: readonly LockHandle[]): Promise<number> {
  cluster.leader!.kill();
  await until(() => cluster.leader !== null);
  const servesAt = cluster.events.now;
  const overdue = locks.filter(({ remainingMs, ttlMs }) => remainingMs < ttlMs * (1 - RENEW_FRACTION));
  const deadlines = overdue.map(({ deadline }) => deadline);
  if (overdue.length === 0) throw new Error('no renewal waited for the failover');
  await until(() => overdue.every((lock, at) => lock.deadline > deadlines[at]!));
  return cluster.events.now - servesAt;
}

async function slowDisks({ cluster, a, pause }: Scene, syncMs: number): Promise<void> {
  await a.kv.put('key', 'value');
  for (const { disk } of cluster.servers) disk.syncMs = [syncMs, syncMs];
  const { client } = cluster.connect(PATIENT);
  for (let count = 0; count < 4; count++) await client.kv.put('key', 'value');
  await pause(ADAPTED_MS);
}

test.serial(
  'holders with the shortest TTL reach the new leader at once after a failover that stalls delay',
  (t) =>
    inClusters(8, {}, async (scene, number) => {
      const { cluster, pause } = scene;
      const locks = await startHolders(scene, TTL_MIN_MS);
      for (let count = 0; count < 4; count++) {
        await pause(1_500);
        for (const { life } of cluster.servers) life!.paused = true;
        await pause(600);
        for (const { life } of cluster.servers) cluster.events.resume(life!);
      }
      await pause(1_500 + 37 * number);
      const lateMs = await lastRenewalMs(scene, locks);
      t.true(lateMs <= renewalMs(1), `cluster ${number}: a renewal is ${lateMs} ms late`);
      t.true(locks.every(({ held }) => held));
    }),
);

test.serial('distant holders probe for the leader while their renewals are refused', (t) =>
  inClusters(2, { size: 5, latencyMs: [750, 751] }, async (scene, number) => {
    await scene.until(() => scene.cluster.leader !== null, 200_000);
    await scene.pause(ADAPTED_MS);
    const locks = await startHolders(scene, 30_000);
    await scene.pause(20_000);
    const lateMs = await lastRenewalMs(scene, locks);
    t.true(lateMs <= renewalMs(2 * 751), `cluster ${number}: a renewal is ${lateMs} ms late`);
  }),
);

for (const end of ['stop', 'kill'] as const)
  test.serial(`a candidate waits for the votes of the slowest disks after a ${end} of the leader`, (t) =>
    inClusters(12, { size: 5, latencyMs: [23, 24] }, async (scene, number) => {
      const { cluster, a, pause, until } = scene;
      await slowDisks(scene, SYNC_MS_MAX);
      const isBusy = number % 3 !== 0;
      const write = (): Promise<unknown> => a.kv.put('key', 'value').then(write, write);
      if (isBusy) void write();
      await pause(6_000 + 250 * number);
      const [term, leader] = [cluster.term, cluster.leader!];
      const electionTimeoutMs = Math.max(...cluster.servers.map(({ raft }) => raft!.electionTimeoutMs));
      const conditions = { electionTimeoutMs, roundTripMs: 48, syncMs: SYNC_MS_MAX, loss: 0, isBusy };
      leader[end]();
      await until(() => cluster.leader !== null && cluster.leader !== leader, failoverMs(conditions));
      t.is(cluster.term, term + 1, `cluster ${number}`);
    }),
  );

test.serial('a leader does not count on followers that it hears but cannot reach', (t) =>
  inClusters(2, { size: 5 }, async ({ cluster, a, pause }) => {
    await a.kv.put('key', 'value');
    await pause(3_000);
    const [leader, [healthy, stalled, ...unreachable]] = [cluster.leader!, cluster.followers];
    stalled!.disk.stalledUntil = Number.MAX_SAFE_INTEGER;
    cluster.network.block([leader], unreachable);
    await cluster.connect({ timeoutMs: 60_000 }).client.kv.put('key', 'other');
    t.true([healthy, ...unreachable].includes(cluster.leader!));
  }),
);

// Each snapshot starts a new segment, which takes three syncs in a row.
test.serial('a new WAL segment does not move the leadership between equally slow disks', (t) =>
  inClusters(2, { snapshotAfterEntries: 20 }, async (scene, number) => {
    const { cluster } = scene;
    await slowDisks(scene, 2_500);
    const { term } = cluster;
    const { client } = cluster.connect(PATIENT);
    for (let count = 0; count < 60; count++) await client.kv.put('key', 'value');
    t.is(cluster.term, term, `cluster ${number}`);
  }),
);

test.serial(
  'the largest value crosses the slowest and lossiest links, and its upload rarely starts over',
  async (t) => {
    const clusters = 5;
    let uploadedBytes = 0;
    await inClusters(clusters, {}, async ({ cluster, a, pause }) => {
      const { network, addresses, servers } = cluster;
      await a.kv.put('key', 'value');
      const { client, life } = cluster.connect(PATIENT);
      const hosts = [...servers.map(({ host }) => host), life.name];
      const link = { delayMs: ROUND_TRIP_MS_MAX / 2, loss: 0.2, bytesPerMs: BYTES_PER_MS_MIN };
      for (const from of hosts) for (const to of hosts) network.links.set(`${from}>${to}`, { ...link });
      void (async () => {
        for (; ; await pause(300)) await a.kv.put('key', 'value').catch(() => {});
      })();
      await pause(60_000);
      for (let count = 0; count < 5; count++) await client.kv.put('key', 'value');
      network.onSent = ({ length }, { from }) => {
        if (!addresses.includes(from)) uploadedBytes += length;
      };
      await client.kv.put('large', 'x'.repeat(VALUE_BYTES_MAX));
      t.is((await client.kv.get('large'))?.value.length, VALUE_BYTES_MAX);
    });
    const copies = uploadedBytes / (clusters * VALUE_BYTES_MAX);
    t.true(copies < 10, `the value is sent ${copies} times on average`);
  },
);
