// Requests that outlive their leader, on simulated servers: a wait that has ended leaves no waiter in the queue.

import test from 'ava';
import { Cluster, simulated } from './cluster.ts';

test('lock: a wait that ends while its leader is partitioned leaves no waiter behind, and readers get the lock', async (t) => {
  for (let seed = 1; seed <= 5; seed++) {
    const { waiters, isShared } = await simulated(() => {
      const cluster = new Cluster(seed, { latencyMs: [0.1, 0.5], syncMs: [0.5, 5] });
      cluster.pass(() => cluster.leader !== null);
      cluster.pass(() => false, 1_000);
      let readers = 0;
      const reader = () =>
        cluster.client(async (client) => {
          await client.lock('doc', { shared: true });
          readers += 1;
          await new Promise<void>(() => {});
        });
      reader();
      cluster.pass(() => readers === 1);
      const { leader } = cluster;
      if (leader === null) throw new Error('there is no leader');
      const writer = cluster.client(async (client) => {
        await client.kv.put('there', 'yes');
        cluster.isolate(leader.node);
        await client.lock('doc', { waitMs: 500 }).catch(() => {});
      });
      cluster.pass(() => writer.isDone, 20_000);
      for (const { node } of cluster.servers) {
        if (node === leader.node) continue;
        cluster.network.cut(node, leader.node, -1);
        cluster.network.cut(leader.node, node, -1);
      }
      cluster.pass(() => false, 5_000);
      const waiters = cluster.leader?.server?.inside.machine.lock('doc')?.waiters.length;
      reader();
      cluster.pass(() => readers === 2, 100);
      return { waiters, isShared: readers === 2 };
    });
    t.deepEqual([waiters, isShared], [0, true], `seed ${seed}`);
  }
});
