// Requests that outlive their leader, on simulated servers: a wait that has ended leaves no waiter in the queue.

import test from 'ava';
import { Cluster, simulated } from '../support/simulated.ts';

test('lock: a wait that ends while its leader is partitioned leaves no waiter behind, and readers get the lock', async (t) => {
  for (let seed = 1; seed <= 5; seed++) {
    await simulated(() => {
      const cluster = Cluster.formed(seed);
      cluster.advance(1_000);
      cluster.run((reader) => reader.lock('doc', { shared: true }));
      cluster.run(async (writer) => {
        await writer.kv.put('there', 'yes');
        const heal = cluster.isolate(cluster.leader!.node);
        await writer.lock('doc', { waitMs: 500 }).catch(() => {});
        heal();
      }, 20_000);
      cluster.advance(5_000);
      t.is(cluster.leader?.server?.inside.machine.lock('doc')?.waiters.length, 0, `seed ${seed}`);
      cluster.run((reader) => reader.lock('doc', { shared: true }), 100);
    });
  }
});
