// Large pages of records: which readers get them, and that they cost neither a lock nor a read on a link that slows down.

import test from 'ava';
import { LARGE_PAGE_BYTES_MAX, PAGE_BYTES_MAX, QUEUE_DELAY_MS } from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import type { Client } from '#core/client/client.ts';
import { decodeSnapshotPayload } from '#core/wire/peer-codec.ts';
import { SendQueue } from '#sim/world/send-queue.ts';
import { inCluster, type Scene } from '../support/simulated.ts';

const RECORD_BYTES = 60_000;
const RECORDS = 150;
const ONE_SERVER = { size: 1, latencyMs: [0.1, 0.1] } as const;
const GIGABIT_BYTES_PER_MS = 125_000;

async function fill(
  client: Client,
  sizes: readonly number[] = Array(RECORDS).fill(RECORD_BYTES),
): Promise<void> {
  await client.logs.create('log');
  for (const [offset, size] of sizes.entries()) await client.append('log', new Uint8Array(size).fill(offset));
}

function setRate({ cluster }: Scene, bytesPerMs: number): void {
  for (const { host } of cluster.servers) cluster.network.sendQueues.set(host, new SendQueue(bytesPerMs));
}

/** Reads the log, and returns the size of each record and of the largest page. */
async function readAll(client: Client, onRecord: (offset: number) => unknown = () => {}) {
  const sizes: number[] = [];
  let pageBytes = 0;
  for await (const { data, offset } of client.tail('log')) {
    if (offset !== sizes.length || data[0] !== offset) throw new Error(`record ${sizes.length} is wrong`);
    sizes.push(data.length);
    pageBytes = Math.max(pageBytes, data.buffer.byteLength);
    await onRecord(offset);
  }
  return { sizes, pageBytes };
}

test.serial('on a fast link, a reader and a backup get large pages, and a listing does not', (t) =>
  inCluster(async (scene) => {
    const { a, b } = scene;
    await fill(b);
    for (let key = 0; key < 10; key++) await b.kv.put(`key-${key}`, 'x'.repeat(RECORD_BYTES));
    setRate(scene, GIGABIT_BYTES_PER_MS);
    const { sizes, pageBytes } = await readAll(a);
    t.is(sizes.length, RECORDS);
    t.true(pageBytes > LARGE_PAGE_BYTES_MAX / 2, String(pageBytes));
    const payload = decodeSnapshotPayload(await a.state());
    if (!payload.ok) return t.fail(payload.problem);
    const { index, logs } = payload.value;
    const page = await a.timedRecordsOf(index, { id: logs.find(({ name }) => name === 'log')!.id, from: 0 });
    t.is(page.length, Math.floor(LARGE_PAGE_BYTES_MAX / RECORD_BYTES));
    t.is((await a.kv.page('key-')).entries.length, Math.floor(PAGE_BYTES_MAX / RECORD_BYTES));
  }, ONE_SERVER),
);

test.serial('a read without a limit begins with an ordinary page, and a slow link gets only those', (t) =>
  inCluster(async (scene) => {
    const { a, b } = scene;
    await fill(b, Array(RECORDS / 3).fill(RECORD_BYTES));
    setRate(scene, GIGABIT_BYTES_PER_MS);
    await readAll(b);
    const { value: first } = await b.tail('log').next();
    t.true(first!.data.buffer.byteLength <= PAGE_BYTES_MAX);
    setRate(scene, 1_250);
    t.true((await readAll(a)).pageBytes <= PAGE_BYTES_MAX);
  }, ONE_SERVER),
);

test.serial('large pages of records of changing sizes contain each record once', (t) =>
  inCluster(async (scene) => {
    const { a, b, cluster } = scene;
    const prng = new Prng(1);
    const sizes = Array.from({ length: RECORDS }, () =>
      prng.pick([1, 100, 30_000, 30_000, 100_000, 300_000]),
    );
    await fill(b, sizes);
    setRate(scene, GIGABIT_BYTES_PER_MS);
    let sentBytes = 0;
    cluster.network.onSent = ({ length }) => (sentBytes += length);
    t.deepEqual((await readAll(a)).sizes, sizes);
    t.true(sentBytes < 1.1 * sizes.reduce((sum, size) => sum + size));
  }, ONE_SERVER),
);

test.serial('a reader of large pages delays no renewal, and survives a link that drops to 10 Mbit/s', (t) =>
  inCluster(async (scene) => {
    const { a, b, cluster } = scene;
    await fill(b);
    setRate(scene, GIGABIT_BYTES_PER_MS);
    const lock = await a.lock('held');
    let slowestMs = 0;
    const { sizes } = await readAll(a, async (offset) => {
      if (offset === 100) setRate(scene, 1_250);
      if (offset >= 100 || offset % 10 !== 0) return;
      const startedAt = cluster.events.now;
      await a.ping();
      slowestMs = Math.max(slowestMs, cluster.events.now - startedAt);
    });
    t.is(sizes.length, RECORDS);
    t.true(slowestMs < 2 * QUEUE_DELAY_MS, String(slowestMs));
    t.true(lock.held);
  }, ONE_SERVER),
);
