// A sample of the liveness simulation, and what operators do on a slow cluster. fresh.soak.ts runs more seeds.

import test from 'ava';
import { runLivenessSeed } from '#sim/cli/run-seed.ts';
import { SCRIPT_NAMES } from '#sim/liveness/simulation.ts';
import { slowness } from '../../problems/slowness.ts';
import { inCluster, type Scene } from '../support/simulated.ts';

test.serial('liveness simulation: each script finds no violation', async (t) => {
  for (const name of SCRIPT_NAMES)
    for (const seed of ['lasting-faults', 'advised-ttl', 'mixed-releases'].includes(name) ? [5, 6, 7] : [5])
      t.is((await runLivenessSeed(seed, { scenarios: [name] })).failure, null, `${name}, seed ${seed}`);
});

/** Slows the links between the servers and all disks, and waits until the cluster has adapted. */
async function slowDown({ cluster, a, pause }: Scene, roundTripMs: number, syncMs: number): Promise<void> {
  await a.kv.put('key', 'value');
  for (const { host, disk } of cluster.servers) {
    disk.syncMs = [syncMs, syncMs];
    for (const other of cluster.servers)
      cluster.network.links.set(`${host}>${other.host}`, {
        delayMs: roundTripMs / 2,
        loss: 0,
        bytesPerMs: 1e6,
      });
  }
  await pause(60_000);
  for (let count = 0; count < 3; count++, await pause(100)) await a.kv.put('key', 'value');
}

for (const [roundTripMs, syncMs] of [
  [200, 1],
  [2_000, 1],
  [0, 700],
  [0, 3_000],
  [2_000, 3_000],
] as const) {
  const where = `round trips of ${roundTripMs} ms and syncs of ${syncMs} ms`;

  test.serial(`${where}: a lock with the TTL that the status advises survives a failover`, (t) =>
    inCluster(async (scene) => {
      const { cluster, a, b, pause } = scene;
      await slowDown(scene, roundTripMs, syncMs);
      const ttlMs = slowness(await a.status())?.neededTtlMs as number;
      const lock = await b.lock('lock', { ttlMs });
      cluster.leader?.kill();
      await pause(2 * ttlMs);
      t.true(lock.held, `a TTL of ${ttlMs} ms`);
    }),
  );

  test.serial(`${where}: leadership moves on request, and a wiped server votes again`, (t) =>
    inCluster(async (scene) => {
      const { cluster, a, pause } = scene;
      await slowDown(scene, roundTripMs, syncMs);
      const [successor, wiped] = cluster.followers;
      await a.members
        .transferLeader(successor?.node)
        .catch((error) => t.is(error.name, 'UnknownOutcomeError'));
      await pause(20_000);
      t.is(cluster.leader?.node, successor?.node);
      const { term } = cluster;
      wiped?.wipe();
      wiped?.start();
      const deadline = a.clock.now() + 300_000;
      while (wiped?.server?.role !== 'follower' && a.clock.now() < deadline) await a.kv.put('key', 'value');
      t.is(wiped?.server?.role, 'follower');
      t.is(cluster.term, term);
    }),
  );
}

test.serial('the status reports no slowness once links and disks are fast again', (t) =>
  inCluster(async (scene) => {
    await slowDown(scene, 600, 700);
    t.like(slowness(await scene.a.status()), { syncMs: 700 });
    await slowDown(scene, 0, 1);
    t.is(slowness(await scene.a.status()), null);
  }),
);

test.serial(
  'an outage does not count against a lease, and its renewals write nothing under a new leader',
  (t) =>
    inCluster(async ({ cluster, a, pause }) => {
      const { lease } = await a.leases.acquire('lock', { ttlMs: 10_000 });
      await pause(1_000);
      const heal = cluster.network.block(cluster.servers, cluster.servers);
      await pause(60_000);
      heal();
      await pause(3_000);
      const syncs = () => cluster.servers.map(({ disk }) => disk.syncs);
      const before = syncs();
      for (let count = 0; count < 3; count++, await pause(9_000)) await a.leases.renew(lease);
      t.deepEqual(syncs(), before);
    }),
);
