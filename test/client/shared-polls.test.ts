// A client's watches of one prefix share their long polls, and still begin and end independently.

import test from 'ava';
import type { Client } from '#core/client/client.ts';
import { inCluster, type Scene } from '../support/simulated.ts';

function startWatch(client: Client, prefix: string, since?: number) {
  const stop = new AbortController();
  const values: (string | null)[] = [];
  const ended = (async () => {
    for await (const { value } of client.kv.watch(prefix, { signal: stop.signal, ...(since && { since }) }))
      values.push(value);
  })().catch((error: unknown) => error);
  return { values, ended, stop: (reason?: string) => stop.abort(reason) };
}

function leaderMetric({ cluster }: Scene, metric: string): number | undefined {
  return cluster.leader?.server?.status().metrics.find(({ name }) => name === metric)?.value;
}

test.serial(
  'kv.watch: watches of one prefix cost the leader one long poll, and each gets every change',
  (t) =>
    inCluster(async (scene) => {
      const { a, b, pause } = scene;
      await b.kv.put('x/key', 'zero');
      const { revision } = await a.kv.snapshot('x/');
      const early = startWatch(a, 'x/');
      const other = startWatch(a, 'y/');
      await pause(500);
      await b.kv.put('x/key', 'one');
      await pause(500);
      const behind = startWatch(a, 'x/', revision);
      const late = Array.from({ length: 20 }, () => startWatch(a, 'x/'));
      await pause(500);
      for (const value of ['two', 'three']) await b.kv.put('x/key', value);
      await pause(50);
      t.is(leaderMetric(scene, 'parked_reads'), 2);
      for (const { values } of [early, behind]) t.deepEqual(values, ['one', 'two', 'three']);
      for (const { values } of late) t.deepEqual(values, ['two', 'three']);
      t.deepEqual(other.values, []);
    }),
);

test.serial(
  'kv.watch: a stopped watch leaves the shared poll to the others, and the last one withdraws it',
  (t) =>
    inCluster(async ({ a, b, cluster, pause }) => {
      await b.kv.put('key', 'zero');
      const [first, second] = [startWatch(a, 'key'), startWatch(a, 'key')];
      await pause(50);
      first.stop('first');
      t.is(await first.ended, 'first');
      const { leader } = cluster;
      leader?.kill();
      await b.kv.put('key', 'one');
      leader?.start();
      await pause(3_000);
      t.deepEqual([first.values, second.values], [[], ['one']]);
      second.stop('second');
      t.is(await second.ended, 'second');
      let requests = 0;
      cluster.network.onSent = (_datagram, { from }) => void (from === '10.1.0.1:10000' && requests++);
      await pause(3_000);
      t.is(requests, 0);
    }),
);
