// The times of records through the library, in a simulated cluster whose clocks the tests set.

import test from 'ava';
import type { Client } from '#core/client/client.ts';
import type { ReadOptions } from '#core/client/options/types.ts';
import { collect } from '#sim/api/user.ts';
import { loadRelease } from '#sim/cli/releases.ts';
import { PREVIOUS_RELEASE } from '#sim/release-list.ts';
import { EPOCH_MS } from '#sim/world/server-process.ts';
import { type Cluster, inCluster, type Scene, startNode } from '../support/simulated.ts';

const YEAR_MS = 31_536_000_000;

/** Appends a record for each time, in milliseconds after EPOCH_MS. */
async function appendAt(cluster: Cluster, client: Client, times: readonly number[]): Promise<void> {
  for (const timeMs of times) {
    for (const server of cluster.servers) server.wallClockErrorMs = () => timeMs + 0.5 - cluster.events.now;
    await client.append('a', String(timeMs));
  }
}

/** Its records have no time. */
const AT_VERSION_5 = { version: 5, release: await loadRelease(PREVIOUS_RELEASE) };

async function upgrade({ cluster, until }: Scene): Promise<void> {
  for (const server of cluster.servers) {
    server.kill();
    server.release = null;
    server.start();
  }
  await until(() => cluster.leader !== null);
}

const offsets = async (client: Client, options: ReadOptions): Promise<number[]> =>
  (await client.read('a', options)).records.map(({ offset }) => offset);

test('a read by time returns exactly its period in the order of the offsets, whatever the clocks did', (t) =>
  inCluster(async ({ cluster, a }) => {
    await a.logs.create('a');
    const times = [100, 200, YEAR_MS, 300, -YEAR_MS, 250, 400];
    await appendAt(cluster, a, times);
    const { records } = await a.read('a');
    t.deepEqual(
      records.map(({ time }) => Number(time) - EPOCH_MS),
      times,
    );
    const period = { since: new Date(EPOCH_MS + 200), until: EPOCH_MS + 400 };
    t.deepEqual(await offsets(a, period), [1, 3, 5]);
    t.deepEqual(await offsets(a, { since: EPOCH_MS + 300 }), [2, 3, 6]);
    t.deepEqual(await offsets(a, { until: EPOCH_MS + 100.5 }), [0, 4]);
    const { cursor } = await a.read('a', { ...period, limit: 2 });
    t.deepEqual(await offsets(a, { ...period, from: cursor }), [5]);
    await a.logs.trim('a', 3);
    t.deepEqual(await offsets(a, { ...period, from: 3 }), [3, 5]);
    t.like(await a.logs.list({ name: 'a', times: true }), [
      { start: 3, firstTime: new Date(EPOCH_MS + 300), lastTime: new Date(EPOCH_MS + 400) },
    ]);
    t.deepEqual(await a.logs.list({ name: 'absent' }), []);
    await t.throwsAsync(a.read('a', { since: 'yesterday' as never }), { message: /neither a valid Date/ });
    for (const bound of ['since', 'until'])
      await t.throwsAsync(a.read('a', { [bound]: EPOCH_MS / 1_000 }), { message: /multiply seconds/ });
    t.deepEqual(await offsets(a, { until: new Date(EPOCH_MS / 1_000) }), []);
    t.deepEqual(await offsets(a, { ...period, last: 1 }), [5]);
  }));

test('records get a time from version 6 on, and a read by time reports the older ones if they matter', (t) =>
  inCluster(async (scene) => {
    const { cluster, a } = scene;
    await a.logs.create('a');
    await appendAt(cluster, a, [1, 2]);
    await upgrade(scene);
    await appendAt(cluster, a, [100, 200]);
    t.deepEqual(
      (await a.read('a')).records.map(({ time }) => time?.getTime()),
      [undefined, undefined, EPOCH_MS + 100, EPOCH_MS + 200],
    );
    t.like(await a.read('a', { until: EPOCH_MS + 150 }), { untimed: 2, records: [{ offset: 2 }] });
    await t.throwsAsync(a.read('a', { since: 0 }), { message: /have no time/ });
    t.false('untimed' in (await a.read('a', { since: EPOCH_MS + 150 })));
    const counts: number[] = [];
    await collect(a.tail('a', { until: EPOCH_MS, onUntimed: (count) => void counts.push(count) }));
    t.deepEqual(counts, [2]);
    const [listed] = await a.logs.list({ name: 'a', times: true });
    t.deepEqual([listed?.firstTime, listed?.lastTime], [undefined, new Date(EPOCH_MS + 200)]);
  }, AT_VERSION_5));

test('a server that catches up from a snapshot and restarts has the same times', (t) =>
  inCluster(
    async (scene) => {
      const { cluster, a, pause, until, logged } = scene;
      await a.logs.create('a');
      await appendAt(cluster, a, [1, 2]);
      await upgrade(scene);
      await appendAt(cluster, a, [3]);
      const away = cluster.followers[0]!;
      away.kill();
      await pause(40_000);
      await appendAt(
        cluster,
        a,
        Array.from({ length: 60 }, (_, at) => (at * 37) % 50),
      );
      await a.logs.trim('a', 1);
      await pause(40_000);
      for (let starts = 0; starts < 2; starts++) {
        away.kill();
        away.start();
        await until(() => away.server?.inside.machine.log('a')?.start === 1);
      }
      t.true(logged.some((line) => line.includes('installed a snapshot')));
      const { client } = cluster.connect({ servers: [away.address] });
      const read = async (from: Client, options: ReadOptions) =>
        (await from.read('a', options)).records.map(({ offset, time }) => [offset, time]);
      for (const period of [{}, { since: EPOCH_MS + 10, until: EPOCH_MS + 30, from: 2 }])
        t.deepEqual(await read(client, { ...period, stale: true }), await read(a, period));
    },
    { ...AT_VERSION_5, snapshotAfterEntries: 10 },
  ));

test('a follower of a period ends at its end, and not at a record from the future', (t) =>
  inCluster(async ({ cluster, a, pause }) => {
    await a.logs.create('a');
    const { client } = startNode(cluster, 'reader', new Date(EPOCH_MS).toISOString());
    const following = collect(client.tail('a', { until: EPOCH_MS + 5_000, follow: true }));
    await appendAt(cluster, a, [100, YEAR_MS]);
    await pause(2_000);
    await appendAt(cluster, a, [2_100]);
    t.deepEqual(
      (await following).map(({ offset }) => offset),
      [0, 2],
    );
  }));

test('a consumer starts at a time, without returning to older records from the future', (t) =>
  inCluster(async ({ cluster, a }) => {
    await a.logs.create('a');
    await appendAt(cluster, a, [100, YEAR_MS, 200, YEAR_MS, 400, -YEAR_MS, 500]);
    const { client } = startNode(cluster, 'consumer', new Date(EPOCH_MS + 1_000).toISOString());
    const consume = async (from?: Date): Promise<number[]> => {
      const seen: number[] = [];
      await client.consumers.consume('a', 'c', ({ offset }) => void seen.push(offset), {
        from,
        follow: false,
      });
      return seen;
    };
    t.deepEqual(await consume(new Date(EPOCH_MS + 300)), [3, 4, 5, 6]);
    t.deepEqual(await consume(new Date(0)), [], 'the stored position wins');
    await client.consumers.seek('a', 'c', new Date(EPOCH_MS + 100));
    t.is((await consume()).length, 7);
    await client.consumers.seek('a', 'c', new Date(EPOCH_MS + 600));
    t.deepEqual(await consume(), []);
    await t.throwsAsync(consume(new Date(Number.NaN)), { message: /neither a valid Date/ });
  }));
