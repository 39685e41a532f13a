/** Runs a row of rows.ts in simulated time. Its delay and loss apply to the clients too. */

import { CLIENT_BOOTS_MAX } from '../../core/base/limits.ts';
import { atOnce } from '../../core/base/steps.ts';
import { Client } from '../../core/client/client.ts';
import { Runner, type RunOptions } from '../runner.ts';
import { SimulatedCluster } from '../world/cluster.ts';
import { Life } from '../world/events.ts';
import { HEALTHY } from '../world/network.ts';
import { type Failover, measureRow, type Row, type Testbed } from './rows.ts';

const SYNC_MS = [0.5, 5] as const;

export function simulateRow(row: Row, count: number, options: RunOptions): Failover[] {
  const runner = new Runner(options);
  const { servers: size, roundTripMs = 0, jitterMs = 0, loss = 0 } = row;
  const cluster = new SimulatedCluster({
    ...runner.clusterOptions,
    size,
    syncMs: SYNC_MS,
    latencyMs: [0.1 + roundTripMs / 2 - jitterMs, 0.5 + roundTripMs / 2 + jitterMs],
    bootsMax: CLIENT_BOOTS_MAX,
  });
  cluster.network.conditions = { ...HEALTHY, loss };
  cluster.start();
  let failovers: Failover[] = [];
  const script = runner.script(60_000 * (count + 1), async () => {
    const bed = testbed(cluster);
    await bed.leader();
    failovers = await measureRow(row, bed, count);
  });
  const { failure } = atOnce(runner.run(script));
  if (failure !== null) throw new Error(`${row.title}, seed ${options.seed}: ${failure}`);
  return failovers;
}

function testbed(cluster: SimulatedCluster): Testbed {
  const { events, prng, network, servers, addresses } = cluster;
  const pause = (ms: number) => new Promise<void>((resolve) => events.after(ms, null, resolve));
  const setSyncs = (syncMs: readonly [number, number]): void => {
    for (const { disk } of servers) disk.syncMs = syncMs;
  };
  return {
    now: () => events.now,
    pause,
    fraction: () => prng.fraction(),
    async connect(first) {
      const rotated = [...addresses.slice(first), ...addresses.slice(0, first)];
      const host = { name: 'clients', now: () => events.now };
      return new Client({ ...cluster.ports(new Life('clients')), servers: rotated, host });
    },
    async leader() {
      while (cluster.leader === null) await pause(10);
      return servers.indexOf(cluster.leader);
    },
    kill: (server) => servers[server]?.kill(),
    stop: (server) => servers[server]?.stop(),
    async start(server) {
      while (servers[server]?.isUp) await pause(10);
      servers[server]?.start();
    },
    async slowDisks(syncMs, forMs) {
      setSyncs([syncMs, syncMs]);
      events.after(forMs, null, () => setSyncs(SYNC_MS));
    },
    async distance(server, roundTripMs) {
      const [far, link] = [servers[server]?.host, { delayMs: roundTripMs / 2, loss: 0, bytesPerMs: 1e6 }];
      network.links.clear();
      for (const { host } of servers) network.links.set(`${host}>${far}`, link).set(`${far}>${host}`, link);
    },
    barrier: async () => {},
  };
}
