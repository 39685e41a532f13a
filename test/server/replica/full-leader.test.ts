// What a client sees when only the leader's disk fills up.

import test from 'ava';
import { RESERVE_BYTES_MIN } from '#core/base/limits.ts';
import { inCluster } from '../../support/simulated.ts';

const NO_NETWORK = {
  peer: null,
  direction: 'both',
  delayMs: 0,
  jitterMs: 0,
  percent: 0,
  kilobitsPerSecond: 0,
} as const;

test("no write is refused if the leader's disk fills before the voters have measured their links", (t) =>
  inCluster(
    async ({ cluster, a }) => {
      await a.logs.create('log');
      const leader = cluster.leader!;
      const { client } = cluster.connect({ servers: [leader.address] });
      await client.faults.add('disk', 60_000, { ...NO_NETWORK, kind: 'full-disk' });
      for (let count = 0; count < 100; count++) await a.append('log', 'x'.repeat(1_000));
      t.not(cluster.leader, leader);
    },
    { allowsFaults: true, reserveBytes: RESERVE_BYTES_MIN },
  ));
