// Reading a long log with several pages in flight.

import test from 'ava';
import { LARGE_PAGE_BYTES_MAX, PAGE_BYTES_MAX } from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import type { Client } from '#core/client/client.ts';
import type { LogRecord } from '#core/client/data/log-record.ts';
import { loadRelease } from '#sim/cli/releases.ts';
import { RELEASES } from '#sim/release-list.ts';
import type { ServerProcess } from '#sim/world/server-process.ts';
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

const RECORD_BYTES = 65_536;
const LONG_LOG = new Array<number>(200).fill(RECORD_BYTES);
const FAST_SERVER = { size: 1, latencyMs: [0.1, 0.1] } as const;

/** Lists the pages that a server reads from now on, each by its number of records. */
function observePages({ storage }: ServerProcess): number[] {
  const pages: number[] = [];
  const { readRecords } = storage!;
  storage!.readRecords = async (...args) => {
    const records = await readRecords.apply(storage, args);
    pages.push(records.length);
    return records;
  };
  return pages;
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

test('Client.tail: a long, fast read changes to large pages, and back once the caller is slow', (t) =>
  inCluster(async ({ cluster, a, pause }) => {
    await fill(a, LONG_LOG);
    const pages = observePages(cluster.leader!);
    let expected = 0;
    for await (const { offset, data } of a.tail('log')) {
      t.deepEqual([offset, data.length, data.at(-1)], [expected, RECORD_BYTES, expected++]);
      if (offset >= 100) await pause(50);
      t.true((sum(pages) - offset) * RECORD_BYTES <= 4 * LARGE_PAGE_BYTES_MAX);
    }
    t.is(sum(pages), LONG_LOG.length, 'no record is read twice');
    t.true(Math.max(...pages) * RECORD_BYTES > 3 * PAGE_BYTES_MAX);
    t.true(Math.max(...pages.slice(-5)) * RECORD_BYTES <= PAGE_BYTES_MAX);
  }, FAST_SERVER));

test('Client.tail: gets no large pages on a link of 50 Mbit/s, and outlasts one that drops to 1 Mbit/s under them', (t) =>
  inCluster(async ({ cluster, a }) => {
    await fill(a, LONG_LOG);
    const pages = observePages(cluster.leader!);
    const limit = (bytesPerMs: number) =>
      cluster.network.links.set('n1>client-1', { delayMs: 0, loss: 0, bytesPerMs });
    limit(6_250);
    await tailAll(a);
    t.true(Math.max(...pages) * RECORD_BYTES <= PAGE_BYTES_MAX);
    limit(125_000);
    pages.length = 0;
    for await (const { offset } of a.tail('log')) if (offset === 100) limit(125);
    t.true(Math.max(...pages) * RECORD_BYTES > PAGE_BYTES_MAX);
    t.is(sum(pages), LONG_LOG.length);
  }, FAST_SERVER));

test('Client.tail: reads ordinary pages from a server of 0.14.0, and soon stops asking for large ones', async (t) => {
  const release = await loadRelease(RELEASES.find(({ version }) => version === '0.14.0')!);
  await inCluster(async ({ cluster, a }) => {
    const server = cluster.servers[0]!;
    server.kill();
    server.release = release;
    server.start();
    await fill(a, LONG_LOG);
    const pages = observePages(server);
    t.deepEqual(
      (await tailAll(a)).map(({ data }) => data[0]),
      [...LONG_LOG.keys()],
    );
    t.is(sum(pages), LONG_LOG.length);
    t.true(pages.length <= LONG_LOG.length / 4 + 3, `${pages.length} pages`);
  }, FAST_SERVER);
});
