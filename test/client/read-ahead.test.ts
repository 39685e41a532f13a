// Reading a long log with several pages in flight.

import test from 'ava';
import { Prng } from '#core/base/prng.ts';
import type { Client } from '#core/client/client.ts';
import type { LogRecord } from '#core/client/data/log-record.ts';
import { inCluster } from '../support/simulated.ts';

async function fill(client: Client, sizes: readonly number[]): Promise<void> {
  await client.logs.create('log');
  for (const [offset, size] of sizes.entries()) await client.append('log', new Uint8Array(size).fill(offset));
}

async function tailAll(client: Client): Promise<LogRecord[]> {
  const records: LogRecord[] = [];
  for await (const record of client.tail('log')) records.push(record);
  return records;
}

const ONE_SERVER = { size: 1, latencyMs: [5, 5] } as const;

test('Client.tail and read: return records of changing sizes in order, and fetch each only once', (t) =>
  inCluster(async ({ cluster, a }) => {
    const prng = new Prng(1);
    const sizes = Array.from({ length: 40 }, () => prng.pick([1, 100, 30_000, 100_000, 300_000]));
    await fill(a, sizes);
    const expected = sizes.map((size, offset) => [offset, size, offset]);
    let sentBytes = 0;
    cluster.network.onSent = ({ length }) => (sentBytes += length);
    const records = await tailAll(a);
    t.deepEqual(
      records.map(({ offset, data }) => [offset, data.length, data[0]]),
      expected,
    );
    t.true(sentBytes < 1.2 * sizes.reduce((sum, size) => sum + size));
    const page = await a.read('log', { from: 3, limit: 20 });
    t.deepEqual(
      page.records.map(({ offset, data }) => [offset, data.length, data[0]]),
      expected.slice(3, 23),
    );
    t.is(page.next, 23);
  }, ONE_SERVER));

test('Client.tail: needs fewer round trips than pages', (t) =>
  inCluster(async ({ cluster, a }) => {
    await fill(a, new Array(20).fill(150_000));
    await tailAll(a);
    const startedAt = cluster.events.now;
    await tailAll(a);
    t.true(cluster.events.now - startedAt < 15 * 10);
  }, ONE_SERVER));

test('Client.tail: an outage while the caller is busy does not fail it, and a slow caller holds one page ahead', (t) =>
  inCluster(async ({ cluster, a, pause }) => {
    await fill(a, new Array(8).fill(200_000));
    let sentBytes = 0;
    cluster.network.onSent = ({ length }) => (sentBytes += length);
    const offsets: number[] = [];
    for await (const { offset } of a.tail('log')) {
      offsets.push(offset);
      const heal = offset === 4 ? cluster.isolate('client-1') : null;
      await pause(heal === null ? 500 : 15_000);
      heal?.();
      t.true(sentBytes < 1.2 * (offset + 2) * 200_000);
    }
    t.deepEqual(offsets, [0, 1, 2, 3, 4, 5, 6, 7]);
  }, ONE_SERVER));
