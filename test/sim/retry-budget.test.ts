// What a client sends besides its requests, to servers that are slow, distant, saturated or gone.

import test from 'ava';
import { MEMBER_DISCOVERY_DELAY_MS } from '#core/base/timeouts.ts';
import type { Client } from '#core/client/client.ts';
import { inCluster, type Scene, type Settings } from '../support/simulated.ts';

type Work = (client: Client) => Promise<unknown>;

/** Counts the datagrams that clients send from now on, to any server or to one. */
function countDatagrams({ cluster }: Scene, server?: string): { count: number } {
  const sent = { count: 0 };
  cluster.network.filter = ({ from, to }) => {
    if (!cluster.addresses.includes(from) && to === (server ?? to)) sent.count++;
    return true;
  };
  return sent;
}

const WORKLOADS: Record<string, readonly [work: Work, requests: number]> = {
  writes: [(client) => client.kv.put('key', 'value'), 1],
  'writes between reads': [(client) => client.kv.put('key', 'value').then(() => client.kv.get('key')), 2],
  'lock cycles': [async (client) => (await client.lock('lock')).release(), 2],
};
const CAUSES: Record<string, Settings> = {
  'slow disks': { syncMs: [150, 150] },
  distance: { latencyMs: [37, 38] },
};

for (const [cause, settings] of Object.entries(CAUSES)) {
  for (const [name, [work, requests]] of Object.entries(WORKLOADS)) {
    test(`${name} that steadily take 150 ms because of ${cause} need one datagram per request`, async (t) => {
      const count = await inCluster(async (scene) => {
        await work(scene.a);
        await scene.pause(2 * MEMBER_DISCOVERY_DELAY_MS);
        for (let round = 0; round < 3; round++) await work(scene.a);
        const sent = countDatagrams(scene);
        for (let round = 0; round < 10; round++) await work(scene.a);
        return sent.count;
      }, settings);
      t.true(count <= 10 * requests, `${count} datagrams`);
    });
  }
}

test('rare writes that steadily take 150 ms need one datagram each', async (t) => {
  const counts = await inCluster(async (scene) => {
    const counts: number[] = [];
    for (let round = 0; round < 6; round++) {
      await scene.pause(6_000);
      const sent = countDatagrams(scene);
      await scene.a.kv.put('key', 'value');
      counts.push(sent.count);
    }
    return counts;
  }, CAUSES['slow disks']);
  t.deepEqual(counts.slice(3), [1, 1, 1]);
});

test('a leader that does not respond for a second gets at most eight datagrams, however the others advise', async (t) => {
  const count = await inCluster(async (scene) => {
    const { cluster, a, pause } = scene;
    await a.kv.put('key', 'value');
    await pause(2 * MEMBER_DISCOVERY_DELAY_MS);
    const { host, address } = cluster.leader!;
    const heal = cluster.network.block([host], ['client-1']);
    const sent = countDatagrams(scene, address);
    const reading = a.kv.get('key');
    await pause(1_000);
    const { count } = sent;
    heal();
    await reading;
    return count;
  });
  t.true(count <= 8, `${count} datagrams`);
});

test('after long waits for a lock, a waiter still reports at once that it is queued, and keeps its place', async (t) => {
  t.plan(2);
  await inCluster(async ({ a, b, pause }) => {
    for (const onQueued of [undefined, undefined, undefined, () => t.pass()]) {
      const held = await a.lock('lock');
      const waiting = b.lock('lock', { onQueued });
      await pause(onQueued === undefined ? 900 : 100);
      await held.release();
      await (await waiting).release();
    }
    const held = await a.lock('lock');
    const first = b.lock('lock');
    await pause(1_900);
    await held.release();
    t.is((await first).token, held.token + 1);
  });
});
