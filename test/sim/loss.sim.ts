// The cost of packet loss for one client, in simulated time and thus independent of machine load.

import test from 'ava';
import { Cluster, simulated } from '../support/simulated.ts';
import { type Appends, appends } from './appends.ts';

const LOSS = 0.05;

/** One append in a hundred loses a datagram twice, so the 99th percentile includes about two retransmissions. */
const NETWORKS: readonly (Pick<Appends, 'latencyMs' | 'syncMs'> & {
  readonly name: string;
  readonly p99MsMax: number;
})[] = [
  { name: 'a quick network and quick disks', latencyMs: [0.1, 0.3], syncMs: [0.2, 0.4], p99MsMax: 60 },
  { name: 'slow machines', latencyMs: [1, 2], syncMs: [0.5, 3], p99MsMax: 80 },
  { name: 'SD cards', latencyMs: [0.1, 0.5], syncMs: [1, 30], p99MsMax: 150 },
];

for (const { name, p99MsMax, ...times } of NETWORKS) {
  test(`append: 5 % lost datagrams cost a few retransmissions and no election: ${name}`, async (t) => {
    const fine = await appends({ seed: 1, count: 200, loss: 0, ...times });
    const lossy = await appends({ seed: 1, count: 1_000, loss: LOSS, ...times });
    const sorted = lossy.tookMs.toSorted((a, b) => a - b);
    const at = (share: number): number => sorted[Math.ceil(share * sorted.length) - 1] as number;
    const figures = [0.5, 0.9, 0.99, 1].map((share) => `p${100 * share} ${at(share).toFixed(1)} ms`);
    const datagrams = `${lossy.datagrams.toFixed(2)} datagrams each, ${fine.datagrams.toFixed(2)} without loss`;
    t.log(`${figures.join(', ')}; ${datagrams}`);
    t.true(at(0.99) <= p99MsMax, `p99 is ${at(0.99)} ms`);
    t.is(lossy.elections, 0);
    t.true(lossy.datagrams <= 1.5 * fine.datagrams);
  });
}

test('append: with two servers left, the leader stays stable at 20% packet loss', async (t) => {
  const runs = [1, 2, 3].map((seed) =>
    appends({ seed, count: 500, loss: 0.2, isOneAway: true, latencyMs: [0.1, 0.3], syncMs: [0.2, 0.4] }),
  );
  const took = await Promise.all(runs);
  const seconds = took.map(({ tookMs }) => tookMs.reduce((sum, ms) => sum + ms, 0) / 1_000);
  const elections = took.map((run) => run.elections);
  t.log(`elections ${elections.join(', ')} in ${seconds.map((value) => value.toFixed(1)).join(', ')} s`);
  t.deepEqual(elections, [0, 0, 0]);
});

/** Counts the new terms in 30 s with occasional latency spikes of up to 125 ms. */
function electionsOnSlowLinks(seed: number): number {
  const cluster = Cluster.formed(seed);
  const { events, network, prng } = cluster;
  cluster.isolate(cluster.followers[0]?.node as string);
  cluster.advance(5_000);
  const { term } = cluster;
  const slowDown = (): void => {
    network.latencyMs = [75, 125];
    events.after(100 + 300 * prng.fraction(), null, () => {
      network.latencyMs = [0.1, 0.5];
      events.after(500 + 1_000 * prng.fraction(), null, slowDown);
    });
  };
  slowDown();
  cluster.advance(30_000);
  return cluster.term - term;
}

test('with two servers left, the leader stays stable despite latency spikes', async (t) => {
  for (let seed = 1; seed <= 3; seed++) {
    t.is(await simulated(() => electionsOnSlowLinks(seed)), 0, `seed ${seed}`);
  }
});
