// What one client feels when servers die, in simulated time: the same figures on every machine, however busy it is.

import test from 'ava';
import { FINE } from '#sim/world/network.ts';
import { Cluster, simulated } from './cluster.ts';

interface Outage {
  readonly name: string;
  strike(cluster: Cluster): void;
  /** The share of datagrams that is lost in each direction after the strike. */
  readonly loss?: number;
  /** The client knows only the leader's address. */
  readonly knowsOne?: boolean;
  /** The limits for the result of `outage`: in half of the runs, and in all. */
  readonly halfMsMax: number;
  readonly mostMsMax: number;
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
    strike: ({ leader }) => leader?.kill(),
    halfMsMax: 60,
    mostMsMax: 200,
  },
  {
    name: 'the leader dies while a tenth of all datagrams is lost',
    strike: ({ leader }) => leader?.kill(),
    loss: 0.1,
    halfMsMax: 100,
    mostMsMax: 700,
  },
  {
    name: 'the leader is cut off from the others, but not from the client',
    strike: (cluster) => cluster.isolate(cluster.leader?.node as string),
    halfMsMax: 100,
    mostMsMax: 200,
  },
  {
    name: 'the only server that the client was told of dies',
    strike: ({ leader }) => leader?.kill(),
    knowsOne: true,
    halfMsMax: 60,
    mostMsMax: 200,
  },
  { name: 'all are down for 3 s', strike: allDown(3_000), halfMsMax: 200, mostMsMax: 700 },
  { name: 'all are down for 7 s', strike: allDown(7_000), halfMsMax: 200, mostMsMax: 1_000 },
];

/** Returns how long the client still waits for an answer once the cluster serves again. */
function outage(seed: number, { strike, loss = 0, knowsOne }: Outage): number {
  const cluster = new Cluster(seed, { latencyMs: [0.1, 0.5], syncMs: [0.5, 5] });
  const { events, network } = cluster;
  cluster.pass(() => cluster.leader !== null);
  let answeredAt = 0;
  const append = async (client: Parameters<Parameters<Cluster['client']>[0]>[0]): Promise<void> => {
    await client.logs.create('log');
    for (;;) {
      await client.append('log', 'x');
      answeredAt = events.now;
    }
  };
  cluster.client(append, knowsOne === true ? [cluster.leader?.address as string] : cluster.addresses);
  cluster.pass(() => false, 1_500 + seed * 7);
  const { term } = cluster;
  const struckAt = events.now;
  strike(cluster);
  network.conditions = { ...FINE, loss };
  cluster.pass(() => cluster.term > term && (cluster.leader?.server?.inside.raft.term ?? 0) > term);
  const servesAt = events.now;
  // What was under way may still be answered by the old leader.
  cluster.pass(() => answeredAt > struckAt + 20, 20_000);
  return answeredAt > struckAt + 20 ? Math.max(0, answeredAt - servesAt) : Number.POSITIVE_INFINITY;
}

for (const scene of OUTAGES) {
  test(`append: answered soon after the cluster serves again: ${scene.name}`, async (t) => {
    const tookMs: number[] = [];
    for (let seed = 1; seed <= RUNS; seed++) tookMs.push(await simulated(() => outage(seed, scene)));
    tookMs.sort((a, b) => a - b);
    const half = tookMs[RUNS / 2 - 1] as number;
    const most = tookMs.at(-1) as number;
    t.log(`half within ${half.toFixed(0)} ms, all within ${most.toFixed(0)} ms`);
    t.true(half <= scene.halfMsMax && most <= scene.mostMsMax, `half ${half} ms, all ${most} ms`);
  });
}

/** A client takes a lock while the cluster forms. It loses the lock if it repeats renewals to a dead leader too slowly. */
function isLost(seed: number): boolean {
  const cluster = new Cluster(seed, { latencyMs: [0.1, 0.5], syncMs: [0.5, 5] });
  let isHeld = false;
  let isOver = false;
  cluster.client(async (client) => {
    const lock = await client.lock('lock');
    lock.signal.addEventListener('abort', () => {
      isOver = true;
    });
    isHeld = true;
  });
  cluster.pass(() => isHeld);
  cluster.pass(() => false, 1_500 + seed * 31);
  cluster.leader?.kill();
  cluster.pass(() => isOver, 3_000);
  return isOver;
}

test('lock: a hold outlives the leader, however long its first answer took', async (t) => {
  const lost: number[] = [];
  for (let seed = 1; seed <= 24; seed++) if (await simulated(() => isLost(seed))) lost.push(seed);
  t.deepEqual(lost, []);
});
