// Requests that arrive together do not saturate a server, so they are no reason for a leader to keep its role.

import test from 'ava';
import { FAILOVER_BOUND_MS } from '#core/base/timeouts.ts';
import { inCluster, reasonOf } from '../support/simulated.ts';

const BURST = 16;

for (const datagramMs of [0, 1])
  test.serial(`bursts of reads do not keep a deaf leader, at ${datagramMs} ms per datagram`, (t) =>
    inCluster(async ({ cluster, a, pause }) => {
      await a.kv.put('key', 'value');
      await pause(3_000);
      const readers = Array.from({ length: 10 }, () => cluster.connect().client);
      for (const reader of readers) await reader.kv.get('key');
      const leader = cluster.leader!;
      leader.life!.datagramMs = datagramMs;
      for (const { host } of cluster.followers) cluster.network.cut(host, leader.host, 1);
      for (const reader of readers.slice(0, FAILOVER_BOUND_MS / 200)) {
        for (let count = 0; count < BURST; count++) void reasonOf(reader.kv.get('key'));
        await pause(100);
      }
      t.not((cluster.leader ?? leader).node, leader.node);
    }),
  );

test.serial('bursts of writes do not keep a distant leader', (t) =>
  inCluster(async ({ cluster, a, pause }) => {
    await a.kv.put('key', 'value');
    await pause(3_000);
    const { term, events, network, followers } = cluster;
    const { host } = cluster.leader!;
    // The delay grows slowly enough for the election timeout to follow.
    for (const roundTripMs of [50, 100, 170, 240, 300]) {
      const link = { delayMs: roundTripMs / 2, loss: 0, bytesPerMs: 1e6 };
      for (const other of followers)
        network.links.set(`${host}>${other.host}`, link).set(`${other.host}>${host}`, link);
      await pause(500);
    }
    const endsAt = events.now + 20_000;
    const write = async (_: unknown, at: number): Promise<void> => {
      while (cluster.term === term && events.now < endsAt) await a.kv.put(`key-${at}`, 'value');
    };
    await Promise.all(Array.from({ length: BURST }, write));
    t.true(cluster.logged.some((line) => line.includes('transferring leadership')));
  }),
);
