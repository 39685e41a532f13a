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

const keepOf = async (client: Client) => (await client.logs.list()).find(({ name }) => name === 'l')?.keep;

for (const version of [5, 6])
  test(`at version ${version}, logs.keep keeps the limit that it omits, and removes one that is null`, (t) =>
    inCluster(async ({ a }) => {
      await a.logs.create('l', { keep: { bytes: 1_000, ageMs: 5_000 } });
      for (const [change, expected] of [
        [{ bytes: 2_000 }, { bytes: 2_000, ageMs: 5_000 }],
        [{ ageMs: 9_000 }, { bytes: 2_000, ageMs: 9_000 }],
        [{ bytes: null }, { ageMs: 9_000 }],
        [{ bytes: 1, ageMs: null }, { bytes: 1 }],
        [{ bytes: null }, undefined],
      ] as const) {
        await a.logs.keep('l', change);
        t.deepEqual(await keepOf(a), expected);
      }
    }, version));

test('logs.keep refuses a change without a limit, instead of removing both', (t) =>
  inCluster(async ({ a }) => {
    await a.logs.create('l', { keep: { ageMs: 5_000 } });
    for (const change of [{}, { bytes: undefined }])
      await t.throwsAsync(a.logs.keep('l', change), { name: 'UsageError', message: /bytes: null/ });
    t.deepEqual(await keepOf(a), { ageMs: 5_000 });
  }));

test('concurrent changes of different limits both take effect', (t) =>
  inCluster(async ({ a, b }) => {
    await a.logs.create('l', { keep: { bytes: 1_000, ageMs: 5_000 } });
    await Promise.all([a.logs.keep('l', { bytes: 2_000 }), b.logs.keep('l', { ageMs: 9_000 })]);
    t.deepEqual(await keepOf(a), { bytes: 2_000, ageMs: 9_000 });
  }));

test('the retry of a change gets its first result after the other limit has changed', (t) =>
  inCluster(async ({ a }) => {
    await a.logs.create('l');
    const send = () => a.logs.keep('l', { bytes: 2_000 }, { idempotencyKey: 'keep' });
    await send();
    await a.logs.keep('l', { bytes: 3_000, ageMs: 9_000 });
    await send();
    t.deepEqual(await keepOf(a), { bytes: 3_000, ageMs: 9_000 });
  }));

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
