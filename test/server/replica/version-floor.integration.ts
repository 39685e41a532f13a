// Today's servers start on the disks of a cluster that the previous release ran below the lowest version that serves.
// All times are simulated.

import test, { type ExecutionContext } from 'ava';
import { CLUSTER_VERSION_MIN } from '#core/base/cluster-version.ts';
import type { Client } from '#core/client/client.ts';
import { loadRelease } from '#sim/cli/releases.ts';
import { PREVIOUS_RELEASE } from '#sim/release-list.ts';
import { Life } from '#sim/world/events.ts';
import type { ServerProcess } from '#sim/world/server-process.ts';
import { Cluster, reasonOf, simulated } from '../../support/simulated.ts';

const previous = await loadRelease(PREVIOUS_RELEASE);

const versionOf = ({ raft }: ServerProcess): number | undefined => raft?.configuration.version;
const isServing = ({ logged }: Cluster): boolean => logged.some((line) => /^n\d: serving /.test(line));

/** A stopped cluster of the previous release, whose client still runs and holds the lock `books`. */
function stoppedCluster({ version = 5, size = 3, prepare = (_: Cluster, _holder: Client): void => {} } = {}) {
  const cluster = new Cluster(1, { size, version, release: previous, syncMs: [0.5, 2] });
  const { library } = previous;
  const holder = new library.Client(
    cluster.ports(new Life('holder'), { library, address: '10.2.0.1:10000' }),
  );
  const lock = cluster.run(async () => {
    await holder.kv.put('key', 'before');
    return holder.lock('books', { ttlMs: 30_000 });
  });
  prepare(cluster, holder);
  cluster.advance(200);
  if (cluster.servers.some((server) => versionOf(server) !== version)) throw new Error('the wrong version');
  for (const server of cluster.servers) {
    server.kill();
    server.release = null;
  }
  cluster.logged.length = 0;
  return { cluster, holder, lock };
}

type Stopped = ReturnType<typeof stoppedCluster>;

/** The cluster has the key and the holder's lock, and all running servers are at the lowest version that serves. */
function assertRaised(t: ExecutionContext, { cluster, lock }: Stopped, message?: string): void {
  const seen = cluster.run(async (client) => ({
    value: (await client.kv.get('key'))?.value,
    tokens: (await client.locks.list()).flatMap(({ grants }) => grants.map(({ token }) => token)),
    fencedDeletion: await reasonOf(
      client.logs.delete('absent', { token: { lock: 'books', token: lock.token } }),
    ),
  }));
  t.deepEqual(seen, { value: 'before', tokens: [lock.token], fencedDeletion: 'no-such-log' }, message);
  const versions = () => [...new Set(cluster.servers.filter(({ isUp }) => isUp).map(versionOf))];
  cluster.pass(() => versions().length === 1, 5_000);
  t.deepEqual(versions(), [CLUSTER_VERSION_MIN], message);
}

test.serial('a session keeps its lock after the raise, and can use it', (t) =>
  simulated(() => {
    const stopped = stoppedCluster();
    const { cluster, holder, lock } = stopped;
    cluster.start();
    assertRaised(t, stopped);
    const steps = cluster.logged.flatMap((line) => /: (raising[^{]*|serving )/.exec(line)?.[1] ?? []);
    t.deepEqual(steps, ['raising the cluster version from 5 to 6 ', 'serving ']);
    cluster.advance(40_000);
    cluster.run(async (client) => {
      t.is(await reasonOf(client.lock('books', { waitMs: 0 })), 'lock-is-held');
      await holder.kv.put('key', 'after', { lock });
      await lock.release();
      t.true((await client.lock('books')).token > lock.token);
    });
  }),
);

test.serial('a cluster at the lowest version is not raised further', (t) =>
  simulated(() => {
    const stopped = stoppedCluster({ version: CLUSTER_VERSION_MIN });
    stopped.cluster.start();
    assertRaised(t, stopped);
    t.false(stopped.cluster.logged.some((line) => line.includes('raising')));
  }),
);

test.serial('a dead member does not prevent the raise, and follows it with the previous release', (t) =>
  simulated(() => {
    const stopped = stoppedCluster();
    const [n1, n2, n3] = stopped.cluster.servers;
    for (const server of [n1!, n2!]) server.start();
    assertRaised(t, stopped);
    n3!.release = previous;
    n3!.start();
    assertRaised(t, stopped);
  }),
);

test.serial('the raised cluster can be rolled back to the previous release', (t) =>
  simulated(() => {
    const stopped = stoppedCluster();
    stopped.cluster.start();
    assertRaised(t, stopped);
    for (const server of stopped.cluster.servers) {
      server.kill();
      server.release = previous;
      server.start();
    }
    assertRaised(t, stopped);
  }),
);

const REMEDIES: Record<string, (server: ServerProcess) => void> = {
  stopped: (server) => server.kill(),
  upgraded: (server) => {
    server.kill();
    Object.assign(server, { release: null, versionMax: CLUSTER_VERSION_MIN });
    server.start();
  },
};

for (const [remedy, apply] of Object.entries(REMEDIES))
  test.serial(`a leader neither raises nor serves until a member that supports less is ${remedy}`, (t) =>
    simulated(() => {
      const stopped = stoppedCluster();
      const { cluster } = stopped;
      const [n1, n2, n3] = cluster.servers;
      for (const server of [n1!, n2!]) server.start();
      // The outdated member replies only after the majority has.
      cluster.pass(() => cluster.leader !== null);
      Object.assign(n3!, { release: previous, versionMax: 5 }).start();
      const { node, address } = cluster.leader!;
      const [error, { servers }] = cluster.run(
        async (client) => [await t.throwsAsync(client.kv.put('key', 'lost')), await client.status()] as const,
        60_000,
      );
      t.like(error, { name: 'UnreachableError', definite: true });
      t.deepEqual([cluster.servers.map(versionOf), isServing(cluster)], [[5, 5, 5], false]);
      const problem = 'the cluster version must be raised to 6, but n3 supports only 5';
      t.deepEqual(
        cluster.logged.filter((line) => line.includes('Cannot serve')),
        [`${node}: Cannot serve: ${problem} {"do":"install this release on n3, or stop the server there"}`],
      );
      t.is(servers.find((server) => server.address === address)?.status?.health, `not serving: ${problem}`);
      apply(n3!);
      assertRaised(t, stopped);
    }),
  );

test.serial('one upgraded server does not end a majority that supports less', (t) =>
  simulated(() => {
    const { cluster, holder } = stoppedCluster();
    const [n1, ...outdated] = cluster.servers;
    for (const server of outdated) Object.assign(server, { release: previous, versionMax: 5 });
    cluster.start();
    cluster.pass(() => cluster.leader !== null);
    cluster.leader?.raft?.transferTo('n1', cluster.events.now + 5_000, { atOnce: false, isNamed: true });
    cluster.advance(10_000);
    t.is(cluster.leader, n1!);
    t.deepEqual(cluster.servers.map(versionOf), [5, 5, 5]);
    n1!.kill();
    t.is(cluster.run(() => holder.kv.get('key'))?.value, 'before');
  }),
);

/** Appends until the disks are full, and then takes their remaining free space. */
function fillDisks(cluster: Cluster, client: Client): void {
  for (const { disk } of cluster.servers) disk.capacityBytes = disk.usedBytes + 300_000;
  cluster.advance(1_000);
  const fill = async (): Promise<void> => {
    await client.logs.create('bulk');
    while ((await reasonOf(client.append('bulk', new Uint8Array(2_000)))) !== 'disk-full');
  };
  cluster.run(fill, 120_000);
  cluster.advance(2_000);
  for (const { disk } of cluster.servers) disk.capacityBytes = disk.usedBytes;
}

for (const size of [1, 3])
  test.serial(`a cluster of ${size} is raised on full disks, and a trim then frees space`, (t) =>
    simulated(() => {
      const stopped = stoppedCluster({ size, prepare: fillDisks });
      const { cluster } = stopped;
      cluster.start();
      assertRaised(t, stopped);
      const trimAndAppend = async (client: Client): Promise<void> => {
        t.is(await reasonOf(client.append('bulk', 'x')), 'disk-full');
        const { count } = (await client.logs.list()).find(({ name }) => name === 'bulk')!;
        await client.logs.trim('bulk', count - 2);
        while ((await reasonOf(client.append('bulk', 'x'))) !== 'done') await cluster.pause(500);
      };
      cluster.run(trimAndAppend, 60_000);
    }),
  );

/** What the servers have appended, synced and committed. Each change of it is a step of the raise. */
const progressOf = ({ servers }: Cluster): string =>
  servers
    .map(({ raft, storage }) => [
      raft?.log.lastIndex,
      raft?.commitIndex,
      storage?.counters.bytesWritten,
      storage?.counters.syncs,
    ])
    .join();

for (const [size, victims, survival] of [
  [1, 'all', 'torn'],
  [3, 'all', 'torn'],
  [3, 'all', 'synced'],
  [3, 'leader', 'all'],
] as const)
  test.serial(
    `the raise survives a power cut at each step: ${victims} of ${size}, ${survival} writes remain`,
    async (t) => {
      const versionsAtCut = new Set<number | undefined>();
      for (let steps = 0, isLast = false; !isLast; steps++)
        await simulated(() => {
          const stopped = stoppedCluster({ size });
          const { cluster } = stopped;
          cluster.start();
          cluster.pass(() => cluster.elected !== null);
          for (let step = 0; step < steps && !isServing(cluster); step++) {
            const before = progressOf(cluster);
            cluster.pass(() => progressOf(cluster) !== before || isServing(cluster));
          }
          isLast = isServing(cluster);
          const leader = cluster.elected!;
          versionsAtCut.add(versionOf(leader));
          for (const server of victims === 'all' ? cluster.servers : [leader]) server.powerCut(survival);
          if (victims === 'leader') assertRaised(t, stopped, `step ${steps}, without the leader`);
          cluster.start();
          assertRaised(t, stopped, `step ${steps}`);
        });
      t.deepEqual([...versionsAtCut], [5, 6]);
    },
  );
