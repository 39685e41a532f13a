// The outage that one client observes when servers crash, in simulated time and thus independent of machine load.

import test from 'ava';
import { HEALTHY } from '#sim/world/network.ts';
import { Cluster, simulated } from '../support/simulated.ts';

interface Outage {
  readonly name: string;
  injectFault(cluster: Cluster): void;
  /** The packet loss in each direction after the fault. */
  readonly loss?: number;
  /** The client knows only the leader's address. */
  readonly knowsOne?: boolean;
  /** The limits for the median and the maximum of `outage`. */
  readonly medianMsMax: number;
  readonly worstMsMax: number;
}

const RUNS = 8;

function allDown(forMs: number): (cluster: Cluster) => void {
  return ({ servers, events }) => {
    for (const server of servers) {
      server.kill();
      events.after(forMs, null, () => server.start());
    }
  };
}

const OUTAGES: readonly Outage[] = [
  {
    name: 'the leader dies',
    injectFault: ({ leader }) => leader?.kill(),
    medianMsMax: 60,
    worstMsMax: 200,
  },
  {
    name: 'the leader dies while a tenth of all datagrams is lost',
    injectFault: ({ leader }) => leader?.kill(),
    loss: 0.1,
    medianMsMax: 100,
    worstMsMax: 700,
  },
  {
    name: 'the leader is cut off from the others, but not from the client',
    injectFault: (cluster) => cluster.isolate(cluster.leader?.node as string),
    medianMsMax: 100,
    worstMsMax: 200,
  },
  {
    name: 'the only server that the client knows dies',
    injectFault: ({ leader }) => leader?.kill(),
    knowsOne: true,
    medianMsMax: 60,
    worstMsMax: 200,
  },
  { name: 'all are down for 3 s', injectFault: allDown(3_000), medianMsMax: 200, worstMsMax: 700 },
  { name: 'all are down for 7 s', injectFault: allDown(7_000), medianMsMax: 200, worstMsMax: 1_000 },
];

/** Returns how long the client waits for a response after the cluster has recovered. */
function outage(seed: number, { injectFault, loss = 0, knowsOne }: Outage): number {
  const cluster = Cluster.formed(seed);
  const { events, network } = cluster;
  let answeredAt = 0;
  const append = async (client: Parameters<Parameters<Cluster['client']>[0]>[0]): Promise<void> => {
    await client.logs.create('log');
    for (;;) {
      await client.append('log', 'x');
      answeredAt = events.now;
    }
  };
  cluster.client(append, knowsOne === true ? [cluster.leader?.address as string] : cluster.addresses);
  cluster.advance(1_500 + seed * 7);
  const { term } = cluster;
  const struckAt = events.now;
  injectFault(cluster);
  network.conditions = { ...HEALTHY, loss };
  cluster.pass(() => cluster.term > term && (cluster.leader?.raft?.term ?? 0) > term);
  const servesAt = events.now;
  // The old leader may still respond to a request in flight.
  cluster.pass(() => answeredAt > struckAt + 20, 20_000);
  return answeredAt > struckAt + 20 ? Math.max(0, answeredAt - servesAt) : Number.POSITIVE_INFINITY;
}

for (const scenario of OUTAGES) {
  test(`append: succeeds soon after the cluster recovers: ${scenario.name}`, async (t) => {
    const tookMs: number[] = [];
    for (let seed = 1; seed <= RUNS; seed++) tookMs.push(await simulated(() => outage(seed, scenario)));
    tookMs.sort((a, b) => a - b);
    const half = tookMs[RUNS / 2 - 1] as number;
    const most = tookMs.at(-1) as number;
    t.log(`half within ${half.toFixed(0)} ms, all within ${most.toFixed(0)} ms`);
    t.true(half <= scenario.medianMsMax && most <= scenario.worstMsMax, `half ${half} ms, all ${most} ms`);
  });
}

/**
 * A client acquires a lock during bootstrap. It loses the lock if it retries renewals too slowly after the leader dies.
 */
function isLost(seed: number): boolean {
  const cluster = new Cluster(seed);
  const { signal } = cluster.run((client) => client.lock('lock'));
  cluster.advance(1_500 + seed * 31);
  cluster.leader?.kill();
  cluster.advance(3_000);
  return signal.aborted;
}

test('lock: a grant survives a failover, however long its first response took', async (t) => {
  const lost: number[] = [];
  for (let seed = 1; seed <= 24; seed++) if (await simulated(() => isLost(seed))) lost.push(seed);
  t.deepEqual(lost, []);
});
