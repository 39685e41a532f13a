// Elections and registrations continue on disks that another program keeps full, within their share of the reserve.

import test, { type ExecutionContext } from 'ava';
import { CLUSTER_VERSION } from '#core/base/cluster-version.ts';
import type { Client, LockHandle } from '#core/index.ts';
import { loadReleases } from '#sim/cli/releases.ts';
import { PREVIOUS_RELEASE } from '#sim/release-list.ts';
import type { Release, ServerProcess } from '#sim/world/server-process.ts';
import { Cluster, simulated } from '../support/simulated.ts';

const RESERVE_BYTES = 1_048_576;
const DISK_FULL = { reason: 'disk-full' };

/** Like a query log, it takes every byte that is free. */
function fillUp(servers: readonly ServerProcess[]): void {
  for (const { disk } of servers) disk.capacityBytes = disk.usedBytes;
}

const reserveOf = ({ disk }: ServerProcess): number => disk.node('/data/reserve', 'stat').size;

function start(
  fullCount: number,
  version = CLUSTER_VERSION,
): { cluster: Cluster; full: readonly ServerProcess[] } {
  const cluster = new Cluster(1, {
    latencyMs: [0.1, 0.2],
    syncMs: [0.5, 1],
    reserveBytes: RESERVE_BYTES,
    version,
  });
  cluster.run((client) => client.kv.put('before', 'x'));
  const full = cluster.servers.slice(0, fullCount);
  fillUp(full);
  cluster.advance(3_000);
  return { cluster, full };
}

async function refusal(write: Promise<unknown>): Promise<unknown> {
  return write.then(
    () => null,
    (error: unknown) => error,
  );
}

async function refusesData(t: ExecutionContext, client: Client): Promise<void> {
  t.like(await refusal(client.kv.put('data', 'x')), DISK_FULL);
  t.like(await refusal(client.kv.put('_bramble/elections/unbound', 'x')), DISK_FULL);
  await using lock = await client.lock('own');
  t.like(await refusal(client.kv.put('own', 'x', { lock, bound: true })), DISK_FULL);
}

for (const fullCount of [2, 3]) {
  test(`elections: with ${fullCount} of 3 disks full, takeovers write more than the reserve, across restarts`, (t) =>
    simulated(() => {
      const { cluster, full } = start(fullCount);
      const value = 'v'.repeat(3_000);
      for (let round = 0; round < 6; round++) {
        cluster.run(async (client) => {
          for (let count = 0; count < 100; count++) {
            const leadership = await client.elections.campaign('web', value);
            await leadership.resign();
            // The leader compacts the history of key changes only during a pause.
            await cluster.pause(count % 10 === 0 ? 2_100 : 50);
            fillUp(full);
          }
          await (await client.services.register('api', '10.0.0.11:80')).deregister();
          await refusesData(t, client);
        }, 600_000);
        const server = cluster.servers[round % 3]!;
        server.stop();
        cluster.pass(() => !server.isUp, 10_000);
        fillUp(full);
        server.start();
        cluster.advance(3_000);
      }
      for (const server of full)
        t.true(reserveOf(server) >= RESERVE_BYTES * 0.6, `${reserveOf(server)} bytes`);
    }));

  test(`elections: with ${fullCount} of 3 disks full, leaders that pile up are refused, and can still resign`, (t) =>
    simulated(() => {
      const { cluster, full } = start(fullCount);
      cluster.run(async (client) => {
        const locks: LockHandle[] = [];
        let error: unknown = null;
        while (error === null && locks.length < 200) {
          const name = `pile-${locks.length}`;
          const publish = async () => {
            const lock = await client.lock(name);
            locks.push(lock);
            await client.kv.put(`_bramble/elections/${name}`, 'v'.repeat(10_000), { lock, bound: true });
          };
          error = await refusal(publish());
        }
        t.like(error, DISK_FULL);
        await cluster.pause(3_000);
        for (const server of full) t.is(server.storage?.space, 'low', 'no write waits for space');
        for (const lock of locks) await lock.release();
        await client.kv.delete('before');
        await cluster.pause(15_000);
        await (await client.elections.campaign('web', 'here')).resign();
      }, 600_000);
    }));
}

/** n1 leads. Each server runs its entry of `releases`, where null is today's code. */
function startMixed(releases: readonly (Release | null)[], fullNames: readonly string[]) {
  const { cluster } = start(0, PREVIOUS_RELEASE.clusterVersion);
  for (const [at, server] of cluster.servers.entries()) {
    server.kill();
    server.release = releases[at] ?? null;
    server.start();
  }
  cluster.run((client) => client.kv.put('before', 'y'));
  cluster.advance(3_000);
  cluster.run((client) => client.members.transferLeader('n1'));
  const full = cluster.servers.filter(({ node }) => fullNames.includes(node));
  fillUp(full);
  cluster.advance(3_000);
  return { cluster, full };
}

for (const release of await loadReleases()) {
  /** The servers' releases, those with a full disk, and whether takeovers must work. */
  const MIXES = {
    'a full leader': [[release, null, null], ['n1', 'n2', 'n3'], false],
    'the leader of two full followers': [[release, null, null], ['n2', 'n3'], false],
    'two full followers': [[null, release, release], ['n2', 'n3'], false],
    'one of three full servers': [[null, null, release], ['n1', 'n2', 'n3'], true],
  } as const;
  for (const [role, [releases, fullNames, takesOver]] of Object.entries(MIXES))
    test(`elections: with ${release.name} as ${role}, no write hangs, and deletions and an upgrade work`, (t) =>
      simulated(() => {
        const { cluster, full } = startMixed(releases, fullNames);
        const campaign = async (client: Client) =>
          (await client.elections.campaign('web', 'v'.repeat(10_000))).resign();
        cluster.run(async (client) => {
          for (let count = 0; count < 45; count++) {
            const error = await refusal(campaign(client));
            if (takesOver) t.is(error, null);
            else if (error !== null) t.like(error, DISK_FULL);
            await cluster.pause(count % 5 === 0 ? 2_100 : 50);
            fillUp(full);
          }
          t.like(await refusal(client.kv.put('data', 'x')), DISK_FULL);
          await client.kv.delete('before');
        }, 600_000);
        for (const server of cluster.servers.filter(({ release }) => release !== null)) {
          server.kill();
          server.release = null;
          server.start();
          cluster.advance(5_000);
        }
        cluster.run(campaign, 30_000);
      }));

  test(`elections: after takeovers on full disks, a rollback to ${release.name} accepts a deletion`, (t) =>
    simulated(() => {
      const { cluster, full } = start(3, PREVIOUS_RELEASE.clusterVersion);
      cluster.run(async (client) => {
        for (let count = 0; count < 12; count++) {
          await (await client.elections.campaign('web', 'v'.repeat(10_000))).resign();
          fillUp(full);
        }
      }, 600_000);
      for (const server of cluster.servers) {
        server.kill();
        server.release = release;
        server.start();
        cluster.advance(5_000);
      }
      cluster.run((client) => client.kv.delete('before'), 30_000);
      t.is(
        cluster.run((client) => client.kv.get('before')),
        null,
      );
    }));
}
