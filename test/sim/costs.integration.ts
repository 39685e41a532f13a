// No basic operation costs more datagrams, Raft log entries or syncs than in the previous release. Both run their own
// servers and client in simulated time, so the counts do not depend on the machine.

import test from 'ava';
import type { Client } from '#core/client/client.ts';
import { loadRelease } from '#sim/cli/releases.ts';
import { PREVIOUS_RELEASE } from '#sim/release-list.ts';
import { CURRENT_LIBRARY } from '#sim/world/client-library.ts';
import { Life } from '#sim/world/events.ts';
import type { Release } from '#sim/world/server-process.ts';
import { Cluster, simulated } from '../support/simulated.ts';

/** A new cluster and a new client have ended their first measurements after this time. */
const SETTLED_MS = 10_000;
const REPEATS = 60;
const CLIENT_ADDRESS = '10.2.0.1:10000';
/** Heartbeats and probes fall into the measurement at different moments. One more per operation is far above this. */
const NOISE = 0.4;

/** Renewals are half a second apart, so the servers' datagrams in between are mostly heartbeats, and do not count. */
const LOCK_RENEWAL = 'the renewal of a lock';

/** Each prepares an operation, and returns the function that performs it once. */
const OPERATIONS: Record<string, (client: Client, cluster: Cluster) => Promise<() => Promise<unknown>>> = {
  'a lock cycle': async (client) => async () => (await client.lock('lock')).release(),
  'an append': async (client) => {
    await client.logs.create('log');
    return () => client.append('log', 'record');
  },
  'a read': async (client) => {
    await client.kv.put('key', 'value');
    return () => client.kv.get('key');
  },
  'the renewal of a lease': async (client) => {
    const { lease } = await client.leases.acquire('lock', { ttlMs: 60_000 });
    return () => client.leases.renew(lease);
  },
  [LOCK_RENEWAL]: async (client, { until }) => {
    const lock = await client.lock('lock');
    return () => {
      const { deadline } = lock;
      return until(() => lock.deadline > deadline);
    };
  },
};

/** The costs of one operation in the whole cluster. Null is today's code. */
function measure(release: Release | null, prepare: (typeof OPERATIONS)[string]): Record<string, number> {
  const cluster = new Cluster(1, { latencyMs: [0.2, 0.2], syncMs: [1, 1] });
  for (const server of cluster.servers) {
    server.kill();
    server.release = release;
    server.start();
  }
  const library = release?.library ?? CURRENT_LIBRARY;
  const client = new library.Client(cluster.ports(new Life('client'), { library, address: CLIENT_ADDRESS }));
  let clientDatagrams = 0;
  cluster.network.onSent = (_, { from, to }) => {
    if (from === CLIENT_ADDRESS || to === CLIENT_ADDRESS) clientDatagrams += 1;
  };
  const totals = () => ({
    'client datagrams': clientDatagrams,
    'server datagrams': cluster.network.sent - clientDatagrams,
    entries: cluster.leader!.raft!.commitIndex,
    syncs: cluster.servers.reduce((sum, { disk }) => sum + disk.syncs, 0),
  });
  return cluster.run(async () => {
    const operation = await prepare(client, cluster);
    await cluster.pause(SETTLED_MS);
    for (let count = 0; count < 10; count++) await operation();
    const before: Record<string, number> = totals();
    for (let count = 0; count < REPEATS; count++) await operation();
    return Object.fromEntries(
      Object.entries(totals()).map(([what, total]) => [what, (total - before[what]!) / REPEATS]),
    );
  }, 120_000);
}

const previous = await loadRelease(PREVIOUS_RELEASE);

for (const [title, prepare] of Object.entries(OPERATIONS))
  test(`${title} costs no more than in the previous release`, async (t) => {
    const before = await simulated(() => measure(previous, prepare));
    const now = await simulated(() => measure(null, prepare));
    t.true(before['client datagrams']! >= 2, 'a request and its response are counted');
    for (const [what, count] of Object.entries(now))
      if (title !== LOCK_RENEWAL || what !== 'server datagrams')
        t.true(count <= before[what]! + NOISE, `${count} ${what}, and ${before[what]} in ${previous.name}`);
  });
