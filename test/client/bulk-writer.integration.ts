// The bulk writer at its limits. The API simulation checks it under random faults (sim/api/operations/imports.ts).

import { crc32 as zlibCrc32 } from 'node:zlib';
import test from 'ava';
import { LockLostError, UnknownOutcomeError, UsageError } from '#core/base/errors.ts';
import { BATCH_RECORDS_MAX, RECORD_BYTES_MAX } from '#core/base/limits.ts';
import {
  ABANDONED_POSITIONS_MAX,
  IMPORTS_PREFIX,
  UNFINISHED_TTL_MS,
} from '#core/client/bulk/abandoned-positions.ts';
import { BUFFERED_RECORDS_MAX } from '#core/client/bulk/record-buffer.ts';
import type { AppendAllOptions, AppendedBatch, Client, KvEntry, RecordsInDoubt } from '#core/index.ts';
import { collect } from '../support/collect.ts';
import { forever, inCluster, reasonOf, type Scene } from '../support/simulated.ts';

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
const KEY = { idempotencyKey: 'run [1]' };
const LARGEST = 'x'.repeat(RECORD_BYTES_MAX);

const numbers = (count: number): string[] => Array.from({ length: count }, (_, at) => `${at}`);
const textsOf = async (client: Client) => (await collect(client.tail('log'))).map(({ text }) => text);

/** `a` is the writer, on the host `client-1`. One server is enough, and makes long waits cheap. */
function withLog(scenario: (scene: Scene) => Promise<void>): Promise<void> {
  const run = async (scene: Scene): Promise<void> => {
    await scene.b.logs.create('log');
    await scenario(scene);
  };
  return inCluster(run, { size: 1 });
}

/** Starts a call. A function among the items runs when all records before it are confirmed. */
function start(
  { a, until }: Scene,
  items: readonly (string | (() => unknown))[],
  options: AppendAllOptions = {},
) {
  const batches: AppendedBatch[] = [];
  const doubts: RecordsInDoubt[] = [];
  async function* input(): AsyncGenerator<string> {
    let count = 0;
    for (const item of items) {
      if (typeof item === 'string') {
        count += 1;
        yield item;
        continue;
      }
      await until(() => batches.reduce((sum, batch) => sum + batch.count, 0) === count, 20 * MINUTE_MS);
      await item();
    }
  }
  const onBatch = (batch: AppendedBatch) => batches.push(batch);
  const onDoubt = (doubt: RecordsInDoubt) => void doubts.push(doubt);
  return { batches, doubts, result: a.appendAll('log', input(), { onBatch, onDoubt, ...options }) };
}

/** The writer's next request is executed, but it gets no response for `forMs`, and soon sends nothing either. */
function loseResponses({ cluster, pause }: Scene, forMs: number): void {
  const heal = cluster.network.block(cluster.servers, ['client-1']);
  void pause(100).then(async () => {
    const reconnect = cluster.isolate('client-1');
    await pause(forMs);
    heal();
    reconnect();
  });
}

test('appendAll: it keeps the order in full batches', (t) =>
  withLog(async (scene) => {
    const records = numbers(BATCH_RECORDS_MAX + 5);
    const { batches, result } = start(scene, records);
    t.deepEqual(await result, { appended: records.length, skipped: 0, resent: 0 });
    t.deepEqual(batches[0], { index: 0, count: BATCH_RECORDS_MAX, offset: 0 });
    t.deepEqual(await textsOf(scene.b), records);
  }));

test('appendAll: it copies a reused buffer, and appends the records before an invalid one', (t) =>
  withLog(async ({ a }) => {
    function* input(): Generator<Uint8Array> {
      const buffer = new Uint8Array(1);
      for (const byte of [65, 66]) yield buffer.fill(byte);
      yield new Uint8Array();
    }
    await t.throwsAsync(a.appendAll('log', input()), { instanceOf: UsageError, message: /record 3: / });
    await t.throwsAsync(a.appendAll('log', 'AB'), { instanceOf: UsageError, message: /use append/ });
    t.deepEqual(await textsOf(a), ['A', 'B']);
  }));

test('appendAll: in an outage a full buffer blocks the producer, and an abort ends its iteration', (t) =>
  withLog(async ({ a, cluster, pause }) => {
    cluster.isolate('client-1');
    for (const [record, countMax] of [
      ['x', BUFFERED_RECORDS_MAX],
      [LARGEST, 1],
    ] as const) {
      const state = { count: 0, isClosed: false, outages: 0 };
      function* endless(): Generator<string> {
        try {
          for (; ++state.count;) yield record;
        } finally {
          state.isClosed = true;
        }
      }
      const stop = new AbortController();
      const result = a.appendAll('log', endless(), { signal: stop.signal, onOutage: () => state.outages++ });
      await pause(30_000);
      stop.abort(new Error('enough'));
      await t.throwsAsync(result, { message: 'enough' });
      t.deepEqual(state, { count: countMax, isClosed: true, outages: 1 });
    }
  }));

test('appendAll: a lost response doubles a record only once the client id has expired, and then names it', (t) =>
  withLog(async (scene) => {
    const lose = (minutes: number) => () => loseResponses(scene, minutes * MINUTE_MS);
    const idle = () => scene.pause(11 * MINUTE_MS);
    const { doubts, result } = start(scene, ['a', lose(0.5), 'b', idle, 'c', lose(11), 'd', () => {}, 'e']);
    t.deepEqual(await result, { appended: 5, skipped: 0, resent: 1 });
    t.deepEqual(doubts, [{ index: 3, count: 1, isResent: true }]);
    t.deepEqual(await textsOf(scene.b), ['a', 'b', 'c', 'd', 'd', 'e']);
  }));

test('appendAll: a full disk ends the call, and a rerun completes it', (t) =>
  withLog(async (scene) => {
    const { disk } = scene.cluster.servers[0]!;
    const resize = (bytes: number) => {
      disk.capacityBytes = disk.usedBytes + bytes;
      return scene.pause(10_000);
    };
    const { doubts, result } = start(scene, ['a', () => resize(0), 'b'], KEY);
    t.deepEqual([await reasonOf(result), doubts], ['disk-full', []]);
    await resize(2 ** 32);
    t.like(await scene.a.appendAll('log', ['a', 'b'], KEY), { skipped: 1, appended: 1 });
  }));

test('appendAll: a rerun nine minutes after a run of eleven skips its records, and the key then expires', (t) =>
  withLog(async (scene) => {
    const { b, pause } = scene;
    await start(scene, ['a', 'b', () => {}, 'c', () => pause(11 * MINUTE_MS)], KEY).result;
    await pause(9.9 * MINUTE_MS);
    t.like(await b.appendAll('log', ['a', 'b', 'c', 'd'], KEY), { skipped: 3, appended: 1 });
    for (const other of [[], ['a', 'b'], ['a', 'x', 'c', 'd', 'e'], ['ab', 'c', 'd', 'e', 'f']])
      t.is(await reasonOf(b.appendAll('log', other, KEY)), 'key-of-another-request');
    t.deepEqual(await textsOf(b), ['a', 'b', 'c', 'd']);
    // The Python client reads and writes the same position.
    const [entry] = await collect(b.kv.list('_bramble/imports/'));
    t.is(entry?.key, `_bramble/imports/log@${zlibCrc32(KEY.idempotencyKey)}`);
    t.like(JSON.parse(entry?.value ?? ''), {
      count: 4,
      checksum: zlibCrc32('\0\0\0\x01a\0\0\0\x01b\0\0\0\x01c\0\0\0\x01d'),
    });
    await pause(12 * MINUTE_MS);
    t.deepEqual(await collect(b.kv.list('')), []);
  }));

/** Appends these records with an input that then fails. Returns the key of the position. */
async function interrupt(
  client: Client,
  records: readonly string[],
  { idempotencyKey } = KEY,
): Promise<string> {
  function* input(): Generator<string> {
    yield* records;
    throw new Error('interrupted');
  }
  await client.appendAll('log', input(), { idempotencyKey }).catch(() => {});
  return `${IMPORTS_PREFIX}log@${zlibCrc32(idempotencyKey)}`;
}

/** Stands in for the days that are too slow to simulate. */
const age = (client: Client, key: string, ageMs: number) => client.kv.touch(key, UNFINISHED_TTL_MS - ageMs);

test('appendAll: an unfinished import resumes for 30 days, and only its end starts the ten minutes', (t) =>
  withLog(async ({ a, b, pause }) => {
    const key = await interrupt(a, ['a', 'b']);
    t.true((await b.kv.ttl(key))! > 30 * DAY_MS);
    await pause(12 * MINUTE_MS);
    await interrupt(a, ['a', 'b', 'c']);
    await age(b, key, 30 * DAY_MS);
    t.like(await b.appendAll('log', ['a', 'b', 'c'], KEY), { skipped: 3, appended: 0 });
    t.deepEqual(await textsOf(b), ['a', 'b', 'c']);
    // A refused rerun does not make the import unfinished again.
    t.is(await reasonOf(b.appendAll('log', ['x'], KEY)), 'key-of-another-request');
    await pause(1_000);
    t.true((await b.kv.ttl(key))! <= 11 * MINUTE_MS);
  }));

test('appendAll: after ten minutes, only input with another first record replaces an unfinished import', (t) =>
  withLog(async ({ a, b, pause }) => {
    const key = await interrupt(a, ['a', 'b']);
    await age(b, key, 9.9 * MINUTE_MS);
    t.is(await reasonOf(b.appendAll('log', ['x', 'y'], KEY)), 'key-of-another-request');
    await pause(1_000);
    await age(b, key, 11 * MINUTE_MS);
    for (const other of [['a'], ['a', 'x', 'y']])
      t.is(await reasonOf(b.appendAll('log', other, KEY)), 'key-of-another-request');
    t.like(await b.appendAll('log', [], KEY), { skipped: 0, appended: 0 });
    t.like(await b.appendAll('log', ['x'], KEY), { skipped: 0, appended: 1 });
    t.like(await b.appendAll('log', ['x', 'y'], KEY), { skipped: 1, appended: 1 });
    t.deepEqual(await textsOf(b), ['a', 'b', 'x', 'y']);
  }));

test('appendAll: a call whose records are all confirmed succeeds, even if it cannot finish its position', (t) =>
  withLog(async (scene) => {
    const stop = new AbortController();
    const cutOff = (): void => {
      scene.cluster.isolate('client-1');
      void scene.pause(5_000).then(() => stop.abort());
    };
    t.like(await start(scene, ['a', cutOff], { ...KEY, signal: stop.signal }).result, { appended: 1 });
  }));

test('appendAll: a new import deletes abandoned positions beyond the limit, of the log with the most', (t) =>
  withLog(async ({ a, b }) => {
    const oldest = await interrupt(a, ['a']);
    await age(a, oldest, DAY_MS);
    const failing = numbers(ABANDONED_POSITIONS_MAX + 1).map(
      (number) => `${IMPORTS_PREFIX}failing@${number}`,
    );
    for (let at = 0; at < failing.length; at += 64)
      await a.write(failing.slice(at, at + 64).map((put) => ({ put, value: '', ttlMs: 29 * DAY_MS })));
    const running = `${IMPORTS_PREFIX}failing@running`;
    await a.kv.put(running, '', { ttlMs: UNFINISHED_TTL_MS });
    await b.appendAll('log', ['b'], { idempotencyKey: 'new' });
    const kept = new Set((await collect(b.kv.list(IMPORTS_PREFIX))).map(({ key }) => key));
    const missing = [oldest, running, ...failing].filter((key) => !kept.has(key));
    t.deepEqual(missing, failing.slice(0, 2));
  }));

test('appendAll: two runs with one key at once append each record once', (t) =>
  withLog(async ({ a, b }) => {
    const records = numbers(2 * BATCH_RECORDS_MAX + 5);
    await Promise.all([a, b].map((client) => client.appendAll('log', records, KEY)));
    t.deepEqual(await textsOf(b), records);
  }));

test('appendAll: a rerun does not double a record of 1 MiB whose run died before it stored its position', (t) =>
  withLog(async (scene) => {
    const { b, cluster, until } = scene;
    const { client, life } = cluster.connect();
    void client.appendAll('log', ['a', LARGEST, 'b'], KEY);
    await until(() => cluster.leader?.server?.inside.machine.log('log')?.count === 2);
    life.dead = true;
    t.is(await reasonOf(b.appendAll('log', ['a', 'other'], KEY)), 'key-of-another-request');
    t.like(await b.appendAll('log', ['a', LARGEST, 'b'], KEY), { skipped: 1, appended: 2, resent: 0 });
    t.deepEqual(
      (await textsOf(b)).map((text) => text?.length),
      [1, RECORD_BYTES_MAX, 1],
    );
  }));

test('appendAll: a recreated log ends a run with a key, and its rerun begins again', (t) =>
  withLog(async (scene) => {
    const { b } = scene;
    const recreate = () => b.logs.delete('log').then(() => b.logs.create('log'));
    t.is(await reasonOf(start(scene, ['a', recreate, 'b'], KEY).result), 'no-such-log');
    t.like(await b.appendAll('log', ['a', 'b'], KEY), { skipped: 0, appended: 2 });
    t.deepEqual(await textsOf(b), ['a', 'b']);
  }));

test('appendAll: a rerun continues from a position that a restored cluster has from its backup', (t) =>
  withLog(async ({ b }) => {
    await b.appendAll('log', ['a'], KEY);
    const [{ key, value }] = (await collect(b.kv.list(''))) as [KvEntry];
    await b.kv.put(key, JSON.stringify({ ...JSON.parse(value), log: 'former.7' }));
    t.like(await b.appendAll('log', ['a', 'b'], KEY), { skipped: 1, appended: 1 });
  }));

for (const intruder of [[], ['x']])
  test(`appendAll: it acquires its lost lock again, and ${intruder.length > 0 ? 'fails after' : 'continues without'} another append`, (t) =>
    withLog(async (scene) => {
      const { b, pause } = scene;
      const outage = (): void => {
        loseResponses(scene, 15_000);
        void pause(5_000).then(() => b.appendAll('log', intruder, { lock: 'import' }));
      };
      const { doubts, result } = start(scene, ['a', outage, 'b', () => {}, 'c'], { lock: 'import' });
      if (intruder.length > 0) await t.throwsAsync(result, { instanceOf: LockLostError });
      else await result;
      t.deepEqual([await textsOf(b), doubts], [['a', 'b', intruder[0] ?? 'c'], []]);
      await b.lock('import', { try: true });
    }));

test('appendAll: with lockPerBatch, others can write to a guarded log between its records', (t) =>
  withLog(async (scene) => {
    const { b } = scene;
    await b.logs.delete('log');
    await b.logs.create('log', { guard: 'sensors' });
    const options = { lock: 'sensors', lockPerBatch: true };
    await start(scene, ['a', () => b.appendAll('log', ['x'], options), 'b'], options).result;
    t.deepEqual(await textsOf(b), ['a', 'x', 'b']);
  }));

test('appendAll: an abort waits for the batch in flight, and names it if no response comes', (t) =>
  withLog(async (scene) => {
    for (const isCutOff of [false, true]) {
      const stop = new AbortController();
      const abortSoon = (): void => {
        if (isCutOff) loseResponses(scene, MINUTE_MS);
        void scene.pause(0.2).then(() => stop.abort(new Error('enough')));
      };
      const { batches, doubts, result } = start(scene, ['a', abortSoon, 'b', 'c', forever], {
        signal: stop.signal,
      });
      await t.throwsAsync(result, { message: 'enough' });
      t.deepEqual(
        [batches.length, doubts],
        isCutOff ? [1, [{ index: 1, count: 2, isResent: false }]] : [2, []],
      );
    }
  }));

test('appendAll: a refusal that says nothing about an earlier attempt is no definite failure', (t) =>
  withLog(async (scene) => {
    const { cluster, pause } = scene;
    const { disk } = cluster.servers[0]!;
    const fillDuringOutage = (): void => {
      loseResponses(scene, 2 * MINUTE_MS);
      void pause(1_000).then(() => (disk.capacityBytes = disk.usedBytes));
    };
    const { doubts, result } = start(scene, ['a', fillDuringOutage, 'b']);
    await t.throwsAsync(result, { instanceOf: UnknownOutcomeError, message: /disk is full/ });
    t.deepEqual(doubts, [{ index: 1, count: 1, isResent: false }]);
  }));
