import test from 'ava';
import { Cluster, simulated } from '../support/simulated.ts';

const FAR = [110, 120] as const;

/** Counts the new terms and the writes in ten seconds with a round trip of 230 ms. */
function farApart(isFarFromTheStart: boolean): { readonly terms: number; readonly writes: number } {
  const cluster = new Cluster(1, { latencyMs: isFarFromTheStart ? FAR : [0.1, 0.5], syncMs: [0.5, 5] });
  cluster.pass(() => cluster.leader !== null, 10_000);
  cluster.network.latencyMs = FAR;
  const { term } = cluster;
  let writes = 0;
  cluster.client(async (client) => {
    for (; ; writes++) await client.kv.put('key', 'value');
  });
  cluster.advance(10_000);
  return { terms: cluster.term - term, writes };
}

for (const isFar of [true, false]) {
  test(`timingFor: servers with high latency keep one leader, ${isFar ? 'from the start' : 'also when the latency rises later'}`, async (t) => {
    const { terms, writes } = await simulated(() => farApart(isFar));
    t.is(terms, 0);
    t.true(writes > 10, `${writes} writes`);
  });
}
