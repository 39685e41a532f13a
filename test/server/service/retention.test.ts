// Changes of a log's retention, through a client of three simulated servers.

import test from 'ava';
import type { Client } from '#core/client/client.ts';
import { inCluster } from '../../support/simulated.ts';

async function startOf(client: Client): Promise<number | undefined> {
  return (await client.logs.list()).find(({ name }) => name === 'l')?.start;
}

test('logs.keep with the same age limit keeps the ages of the records', async (t) => {
  const found = await inCluster(async ({ a, pause }) => {
    await a.logs.create('l', { keep: { ageMs: 5_000 } });
    await a.append('l', 'old');
    for (let round = 0; round < 4; round++) {
      await pause(2_000);
      await a.logs.keep('l', round % 2 === 0 ? { bytes: null } : { ageMs: 5_000, bytes: 1_000 });
    }
    return startOf(a);
  });
  t.is(found, 1);
});

test('logs.keep keeps the limit that it omits, and removes one that is null', async (t) => {
  const changes = [{ bytes: 2_000 }, { ageMs: 9_000 }, { bytes: null }, { bytes: 1, ageMs: null }, {}];
  const found = await inCluster(async ({ a }) => {
    await a.logs.create('l', { keep: { bytes: 1_000, ageMs: 5_000 } });
    const results = [];
    for (const change of changes) {
      await a.logs.keep('l', change);
      results.push((await a.logs.list()).find(({ name }) => name === 'l')?.keep);
    }
    return results;
  });
  t.deepEqual(found, [
    { bytes: 2_000, ageMs: 5_000 },
    { bytes: 2_000, ageMs: 9_000 },
    { ageMs: 9_000 },
    { bytes: 1 },
    undefined,
  ]);
});

test('no trim under the old limit follows a raise that is in flight', async (t) => {
  const found = await inCluster(async ({ a, cluster, pause }) => {
    await a.logs.create('l', { keep: { bytes: 4 } });
    await a.write(['one', 'two'].map((data) => ({ append: 'l', data })));
    // The leader checks the log while the raise waits for the disks.
    for (const { disk } of cluster.servers) disk.syncMs = [1_400, 1_400];
    await a.logs.keep('l', { bytes: 1_000 });
    for (const { disk } of cluster.servers) disk.syncMs = [1, 1];
    await pause(3_000);
    return startOf(a);
  });
  t.is(found, 0);
});
