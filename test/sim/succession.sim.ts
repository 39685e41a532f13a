// Who leads after a hand-over or a failover, how soon clients find that server, and what a leader forgets about a peer.

import test from 'ava';
import { renewalMs } from '#core/base/failover-time.ts';
import { settle } from '#sim/cli/run-seed.ts';
import { meetsGoal, ROWS } from '#sim/failovers/rows.ts';
import { simulateRow } from '#sim/failovers/simulated.ts';
import { HEALTHY } from '#sim/world/network.ts';
import type { ServerProcess } from '#sim/world/server-process.ts';
import { slowness } from '../../problems/slowness.ts';
import { type Cluster, inCluster, simulated, startNode } from '../support/simulated.ts';

function moveAway({ network, servers }: Cluster, far: { host: string }, roundTripMs: number): void {
  const link = { delayMs: roundTripMs / 2, loss: 0, bytesPerMs: 1e6 };
  for (const { host } of servers)
    network.links.set(`${host}>${far.host}`, link).set(`${far.host}>${host}`, link);
}

for (const row of ROWS)
  test.serial(`no holder loses its lock in a failover: ${row.title}`, async (t) => {
    const failovers = await simulated(() => simulateRow(row, 1, { seed: 1, settle }));
    t.true(meetsGoal(row, failovers), JSON.stringify(failovers));
  });

const CHANGES: Readonly<Record<string, (leader: ServerProcess, cluster: Cluster) => unknown>> = {
  stops: (leader) => leader.stop(),
  dies: (leader) => leader.kill(),
  'is asked to hand over': (_, cluster) => cluster.connect().client.members.transferLeader(),
  'removes itself': ({ node }, cluster) => cluster.connect().client.members.remove(node),
  'has a full disk': ({ disk }) => (disk.capacityBytes = disk.usedBytes + 512),
};

for (const [what, change] of Object.entries(CHANGES))
  for (const slowPart of ['link', 'disk'])
    test.serial(`a leader that ${what} is not succeeded by the member with a slow ${slowPart}`, (t) =>
      inCluster(
        async ({ cluster, a, pause, until }) => {
          await a.kv.put('key', 'value');
          const [leader, [slow]] = [cluster.leader!, cluster.followers];
          if (slowPart === 'link') moveAway(cluster, slow!, 400);
          else slow!.disk.syncMs = [400, 400];
          const lock = await a.lock('held');
          await pause(6_000);
          const { term } = cluster;
          await change(leader, cluster);
          await until(() => cluster.leader !== null && cluster.leader !== leader);
          await pause(2_000);
          t.not(cluster.leader?.node, slow?.node);
          t.deepEqual([cluster.term, lock.held], [term + 1, true]);
        },
        { size: 5 },
      ),
    );

test.serial('a leader that is many times slower than a voter would be hands over, once', (t) =>
  inCluster(async ({ cluster, a, pause }) => {
    await a.kv.put('key', 'value');
    const leader = cluster.leader!;
    // The delay grows slowly enough for the election timeout to follow.
    for (const roundTripMs of [40, 100, 200])
      await pause(2_000).then(() => moveAway(cluster, leader, roundTripMs));
    const { term } = cluster;
    t.is(cluster.leader?.node, leader.node);
    await pause(20_000);
    t.not(cluster.leader?.node, leader.node);
    await pause(120_000);
    t.is(cluster.term, term + 1);
  }),
);

for (const named of ['a slow follower', 'the slow leader'])
  test.serial(`an operator who names ${named} keeps it as the leader, until a transfer without a name`, (t) =>
    inCluster(async ({ cluster, a, pause }) => {
      await a.kv.put('key', 'value');
      const slow = named === 'the slow leader' ? cluster.leader! : cluster.followers[0]!;
      moveAway(cluster, slow, 100);
      await pause(4_000);
      await a.members.transferLeader(slow.node);
      await pause(30_000);
      t.is(cluster.leader?.node, slow.node);
      await a.members.transferLeader();
      await pause(2_000);
      const next = cluster.leader!;
      t.not(next.node, slow.node);
      cluster.network.links.clear();
      moveAway(cluster, next, 100);
      await pause(20_000);
      t.not(cluster.leader?.node, next.node);
    }),
  );

for (const title of [
  'cut links',
  'one-way links',
  'one-way links and large writes',
  'large reads',
  'a named leader',
])
  test.serial(`a leader whose only majority includes a stalled disk hands over: ${title}`, (t) =>
    inCluster(
      async ({ cluster, a, pause }) => {
        await a.kv.put('key', 'value');
        const large = 'x'.repeat(60_000);
        await a.kv.put('large', large);
        if (title.includes('named')) await a.members.transferLeader(cluster.followers[0]!.node);
        await pause(3_000);
        const [leader, [healthy, stalled, ...cutOff]] = [cluster.leader!, cluster.followers];
        stalled!.disk.stalledUntil = Number.MAX_SAFE_INTEGER;
        for (const { host } of cutOff) {
          cluster.network.cut(leader.host, host, 1);
          if (!title.includes('one-way')) cluster.network.cut(host, leader.host, 1);
        }
        if (title.includes('reads')) {
          const { client: reader } = cluster.connect({
            host: { name: 'reader', now: () => cluster.events.now },
          });
          cluster.network.links.set(`${leader.host}>reader`, { delayMs: 5, loss: 0, bytesPerMs: 100 });
          const read = (): Promise<unknown> | null =>
            cluster.leader === leader ? reader.kv.get('large').then(read, () => pause(100).then(read)) : null;
          void Promise.all([read(), read()]);
        }
        const { client } = cluster.connect({ timeoutMs: 60_000 });
        await Promise.all(
          ['a', 'b', 'c'].map((key) => client.kv.put(key, title.includes('writes') ? large : 'x')),
        );
        t.is(cluster.leader?.node, healthy!.node);
      },
      { size: 5 },
    ),
  );

test.serial('a leader does not hand over to a voter that has the same one-way links', (t) =>
  inCluster(
    async ({ cluster, a, pause }) => {
      await a.kv.put('key', 'value');
      await pause(3_000);
      const [leader, term, [healthy, slow, ...cutOff]] = [cluster.leader!, cluster.term, cluster.followers];
      slow!.disk.syncMs = [300, 300];
      for (const from of [leader, healthy!])
        for (const { host } of cutOff) cluster.network.cut(from.host, host, 1);
      for (let count = 0; count < 40; count++, await pause(1_000)) await a.kv.put('key', 'value');
      t.is(cluster.term, term);
    },
    { size: 5 },
  ),
);

test.serial('a leader that cannot commit stays if no other voter could', (t) =>
  inCluster(
    async ({ cluster, a, pause }) => {
      await a.kv.put('key', 'value');
      const { term, leader, followers } = cluster;
      followers[0]!.disk.stalledUntil = Number.MAX_SAFE_INTEGER;
      for (const dead of followers.slice(2)) dead.kill();
      await t.throwsAsync(a.kv.put('key', 'other'));
      await pause(60_000);
      t.deepEqual([cluster.term, cluster.leader?.node], [term, leader!.node]);
    },
    { size: 5 },
  ),
);

test.serial('a leader whose own large records fill its links does not hand over', (t) =>
  inCluster(async ({ cluster, a }) => {
    await a.logs.create('log');
    const { servers, network, events } = cluster;
    for (const from of servers)
      for (const to of servers)
        network.links.set(`${from.host}>${to.host}`, {
          delayMs: 1,
          loss: 0,
          bytesPerMs: 600,
          queueMs: 1_000,
        });
    const endsAt = events.now + 20_000;
    const write = async (): Promise<void> => {
      while (events.now < endsAt) await a.append('log', new Uint8Array(65_536));
    };
    await Promise.all(Array.from({ length: 4 }, write));
    t.deepEqual(
      cluster.logged.filter((line) => line.includes('transferring leadership')),
      [],
    );
  }),
);

test.serial('a leader keeps renewing locks during a transfer, but not without a majority', (t) =>
  inCluster(async ({ cluster, a, b, pause, until }) => {
    const lock = await a.lock('held');
    const { lease } = await a.leases.acquire('leased', { ttlMs: 60_000 });
    const [leader, [target]] = [cluster.leader!, cluster.followers];
    target!.disk.syncMs = [3_000, 3_000];
    await b.kv.put('key', 'first');
    await pause(4_000);
    for (const value of ['second', 'third']) await b.kv.put('key', value);
    b.members.transferLeader(target!.node).catch(() => {});
    await until(() => leader.raft?.transferring);
    await pause(2_500);
    await a.leases.renew(lease);
    t.deepEqual([leader.raft?.transferring, lock.held], [true, true]);
    const { deadline } = lock;
    cluster.network.block([leader], cluster.followers);
    for (const follower of cluster.followers) follower.kill();
    await pause(1_000);
    t.is(lock.deadline, deadline);
  }),
);

for (const deadServers of [0, 1, 2])
  test.serial(
    `a client that knows only slow responses finds the new leader at once, past ${deadServers} dead servers`,
    (t) =>
      inCluster(
        async ({ cluster, a, pause, until }) => {
          await a.kv.put('key', 'value');
          for (let round = 0; round <= deadServers; round++) {
            for (const { disk } of cluster.servers) disk.syncMs = [800, 800];
            for (const value of ['slow', 'slower']) await a.kv.put('key', value);
            for (const { disk } of cluster.servers) disk.syncMs = [1, 1];
            await pause(6_000);
            cluster.leader?.kill();
            const written = a.kv.put('key', 'after');
            await until(() => cluster.leader !== null);
            const servesAt = cluster.events.now;
            await written;
            const tookMs = cluster.events.now - servesAt;
            t.true(tookMs < renewalMs(2), `round ${round}: ${tookMs} ms`);
          }
        },
        { size: 3 + 2 * deadServers },
      ),
  );

const UNSAFE: Readonly<Record<string, (cluster: Cluster) => void>> = {
  jitter: ({ network }) => (network.latencyMs = [1, 200]),
  'packet loss': ({ network }) => (network.conditions = { ...HEALTHY, loss: 0.2 }),
  'a distant client': (cluster) => moveAway(cluster, { host: 'holder' }, 500),
};

for (const [cause, degrade] of Object.entries(UNSAFE))
  test.serial(`the status warns of ${cause}, and a lock with its TTL survives failovers`, (t) =>
    inCluster(async ({ cluster, a, pause, until }) => {
      await a.kv.put('key', 'value');
      await pause(3_000);
      t.is(slowness(await a.status()), null);
      degrade(cluster);
      await pause(60_000);
      const { client } = startNode(cluster, 'holder');
      const ttlMs = slowness(await client.status())?.neededTtlMs as number;
      t.true(ttlMs > 2_000);
      const lock = await client.lock('held', { ttlMs });
      for (let count = 0; count < 3; count++) {
        await until(() => cluster.leader !== null);
        const { leader } = cluster;
        leader?.kill();
        await pause(ttlMs);
        leader?.start();
        await pause(8_000);
      }
      t.true(lock.held, `a TTL of ${ttlMs} ms`);
    }),
  );

/** Ways in which a server fails for a moment. Each returns the function that ends the failure. */
const OUTAGES: Readonly<Record<string, (server: ServerProcess, cluster: Cluster) => () => void>> = {
  freeze: ({ life }, { events }) => {
    life!.paused = true;
    return () => events.resume(life!);
  },
  restart: (server) => {
    server.kill();
    return () => server.start();
  },
  'drop off the network': (server, { network, servers }) =>
    network.partition(
      [server],
      servers.filter((other) => other !== server),
    ),
};

for (const [what, begin] of Object.entries(OUTAGES))
  for (const [forMs, othersSyncMs] of [
    [300, 1],
    [1_500, 30],
  ] as const)
    test.serial(`leadership settles on a healthy server if two others ${what} for ${forMs} ms in turn`, (t) =>
      inCluster(
        async ({ cluster, a, pause }) => {
          const [weak, healthy] = [cluster.servers.slice(0, 2), cluster.servers.slice(2)];
          for (const { disk } of healthy) disk.syncMs = [othersSyncMs, othersSyncMs];
          await a.members.transferLeader(weak[0]!.node);
          const leaders: (string | undefined)[] = [];
          for (let count = 0; count < 10; count++) {
            // A trickle would leave the cluster idle, and its leader would then outlast the shorter outage.
            for (let writes = 0; writes < 30; writes++, await pause(100)) await a.kv.put('key', 'value');
            const end = begin(weak[count % 2]!, cluster);
            await pause(forMs).then(end);
            await pause(1_000);
            leaders.push(cluster.leader?.node);
          }
          t.is(new Set(leaders.slice(5)).size, 1, leaders.join(' '));
          t.true(healthy.includes(cluster.leader!), leaders.join(' '));
        },
        { size: 5 },
      ),
    );

test.serial('the first successor is not a server that loses many datagrams', (t) =>
  inCluster(
    async ({ cluster, a, pause, until }) => {
      await a.kv.put('key', 'value');
      const [leader, [lossy]] = [cluster.leader!, cluster.followers];
      for (const { host } of cluster.servers)
        cluster.network.links.set(`${lossy!.host}>${host}`, { delayMs: 0.3, loss: 0.2, bytesPerMs: 1e6 });
      await pause(40_000);
      leader.kill();
      await until(() => cluster.leader !== null);
      t.not(cluster.leader?.node, lossy!.node);
    },
    { size: 5 },
  ),
);

test.serial('a leader that its own readers saturate keeps its role, and logs why', (t) =>
  inCluster(async ({ cluster, a, pause }) => {
    await a.kv.put('key', 'value');
    const readers = Array.from({ length: 80 }, () => cluster.connect({ timeoutMs: 60_000 }).client);
    for (const reader of readers) await reader.kv.get('key');
    await pause(2_000);
    const { term, events } = cluster;
    for (const { life } of cluster.servers) life!.datagramMs = 4;
    const endsAt = events.now + 25_000;
    const read = async (reader: (typeof readers)[number]): Promise<void> => {
      while (events.now < endsAt) await reader.kv.get('key');
    };
    await Promise.all(readers.map(read));
    t.is(cluster.term, term);
    t.true(cluster.logged.some((line) => line.includes('its own load')));
  }),
);

test.serial('a distant leader hands over although its requests arrive in bursts', (t) =>
  inCluster(async ({ cluster, a, pause }) => {
    await a.kv.put('key', 'value');
    const leader = cluster.leader!;
    for (const roundTripMs of [40, 100])
      await pause(2_000).then(() => moveAway(cluster, leader, roundTripMs));
    for (
      const endsAt = cluster.events.now + 30_000;
      cluster.leader === leader && cluster.events.now < endsAt;
    )
      await Promise.all(Array.from({ length: 16 }, () => a.kv.get('key')));
    t.not(cluster.leader?.node, leader.node);
  }),
);
