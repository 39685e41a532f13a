// What trims cost and free: segments, the plain file, and a full disk.

import test from 'ava';
import { RESERVE_BYTES_MIN, SPACE_CHECK_MS } from '#core/base/limits.ts';
import type { FileEffect } from '#core/state-machine/commands.ts';
import type { Storage } from '#core/storage/interface.ts';
import { FaultyFileSystem } from '../support/faulty-file-system.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { LogModel, TestLogger } from '../support/storage-kit.ts';
import { assertRecords, DIRECTORY, dataFiles, openAt, save } from './record-kit.ts';

const RECORD_BYTES = 10_000;

function appends(model: LogModel, count: number, id = 1): FileEffect[] {
  const next = () => new Uint8Array(RECORD_BYTES).fill(model.logs.get(id)?.info.count ?? 0);
  return Array.from({ length: count }, () => model.append(id, next()));
}

function storedBytes(disk: FaultyFileSystem): number {
  return Object.values(dataFiles(disk)).reduce((sum, bytes) => sum + bytes, 0);
}

/** A storage with a log of 1 MB that a snapshot covers. */
async function withLog(cluster: Parameters<typeof openAt>[1]) {
  const [disk, clock, model] = [new FaultyFileSystem(), new ManualClock(), new LogModel()];
  const logger = new TestLogger();
  const storage = await openAt(disk, cluster, { clock, logger, reserveBytes: RESERVE_BYTES_MIN });
  storage.applyFiles([model.create(1, 'a'), ...appends(model, 100)]);
  await save(storage, model, 1);
  /** Lets the storage sample the free space and react to it. */
  const pass = async (): Promise<void> => {
    for (let checks = 0; checks < 3; checks++) {
      void storage.space;
      await new Promise((resolve) => setImmediate(resolve));
      clock.advance(SPACE_CHECK_MS);
    }
    await new Promise((resolve) => setImmediate(resolve));
  };
  const fill = async (): Promise<void> => {
    disk.capacityBytes = 2 ** 40 - (await disk.space()).freeBytes;
    await pass();
  };
  const isExact = (): boolean => disk.get(`${DIRECTORY}/files/a`).equals(model.plain(1));
  return { disk, book: model, storage, clock, logger, pass, fill, isExact };
}

async function writtenBy(storage: Storage, effects: readonly FileEffect[]): Promise<number> {
  const before = storage.counters.bytesWritten;
  storage.applyFiles(effects);
  await storage.filesWritten();
  return storage.counters.bytesWritten - before;
}

test('a log without retention that was never trimmed is one plain file', async (t) => {
  const { disk, book: model, storage } = await withLog({});
  t.deepEqual(dataFiles(disk), { '1-1.data': 1_000_000 });
  t.true(disk.get(`${DIRECTORY}/files/a`).equals(model.plain(1)));
  await storage.close();
});

test('retention keeps the file whole and bounded, and copies a record once', async (t) => {
  const { disk, book: model, storage, isExact } = await withLog({ keep: { bytes: 1_000_000 } });
  for (let round = 1; round <= 5; round++) {
    t.true(isExact());
    t.true((await writtenBy(storage, [model.trim(1, 50 * round)])) < 510_000);
    t.is(storedBytes(disk), 1_000_000 + 500_000, 'the snapshot still needs the first file');
    await writtenBy(storage, appends(model, 50));
  }
  await save(storage, model, 2);
  t.is(storedBytes(disk), 1_000_000);
  await assertRecords(storage, model);
  await storage.close();
});

test('small trims share one rewrite when they pause, and a budget limits such rewrites', async (t) => {
  const { book: model, storage, clock, pass, isExact } = await withLog({});
  for (let before = 1; before < 10; before++) t.is(await writtenBy(storage, [model.trim(1, before)]), 0);
  await pass();
  t.true(isExact());
  for (let before = 10; before < 50; before++) {
    storage.applyFiles([model.trim(1, before), ...appends(model, 1)]);
    await pass();
  }
  t.true(storage.counters.bytesWritten < 20_000_000);
  t.false(isExact());
  clock.advance(300_000);
  await pass();
  t.true(isExact());
  await storage.close();
});

test('a trim that frees little is rewritten at once while a copy still fits', async (t) => {
  const { disk, book: model, storage, pass, fill, isExact } = await withLog({});
  await fill();
  disk.capacityBytes += 1_200_000;
  await pass();
  await writtenBy(storage, [model.trim(1, 20)]);
  t.true(isExact());
  await storage.close();
});

for (const event of ['append', 'trim', 'snapshot', 'deletion', 'full disk'] as const) {
  test(`a rewrite of several steps tolerates a concurrent ${event}`, async (t) => {
    const { disk, book: model, storage, clock, pass, isExact } = await withLog({});
    await writtenBy(storage, appends(model, 900));
    const writtenBefore = storage.counters.bytesWritten;
    storage.applyFiles([model.trim(1, 450)]);
    while (storage.counters.bytesWritten === writtenBefore) await null;
    if (event === 'append') storage.applyFiles(appends(model, 200));
    if (event === 'trim') storage.applyFiles([...appends(model, 10), model.trim(1, 1_005)]);
    if (event === 'deletion') storage.applyFiles([model.delete(1)]);
    if (event === 'full disk') disk.capacityBytes = 12_000_000;
    if (event === 'snapshot') await save(storage, model, 2);
    await pass();
    disk.capacityBytes = Number.POSITIVE_INFINITY;
    clock.advance(10_000);
    await pass();
    await save(storage, model, event === 'snapshot' ? 3 : 2);
    if (event === 'deletion') t.is(storedBytes(disk), 0);
    else t.true(isExact() && storedBytes(disk) === model.plain(1).length);
    await assertRecords(storage, model);
    await storage.close();
  });
}

test('a replay of the write-ahead log does not write the records that it trims', async (t) => {
  const storage = await openAt(new FaultyFileSystem(), { keep: { ageMs: 1_000 } });
  const model = new LogModel();
  const effects = [model.create(1, 'a')];
  for (let round = 0; round < 20; round++) effects.push(...appends(model, 5), model.trim(1, 5 * round));
  t.true((await writtenBy(storage, effects)) < 6 * RECORD_BYTES);
  await assertRecords(storage, model);
  await storage.close();
});

test('a full disk makes the file partial, with a warning, until there is room again', async (t) => {
  const { disk, book: model, storage, logger, pass, fill, isExact } = await withLog({});
  await fill();
  storage.applyFiles([model.trim(1, 20)]);
  await pass();
  t.true(!isExact() && logger.has('is partial'));
  await assertRecords(storage, model);
  disk.capacityBytes = Number.POSITIVE_INFINITY;
  await pass();
  t.true(isExact() && logger.has('is whole again'));
  await storage.close();
});

for (const before of [20, 95, 100]) {
  test(`on a full disk, a trim of ${before} % of a plain file frees that much`, async (t) => {
    const { disk, book: model, storage, pass, fill } = await withLog({});
    await fill();
    storage.applyFiles([model.trim(1, before)]);
    await pass();
    await save(storage, model, 2);
    t.is(storedBytes(disk), (100 - before) * RECORD_BYTES);
    const again = await openAt(disk.powerCut({ names: 'synced', data: 'synced' }), {});
    await assertRecords(again, model);
    await Promise.all([storage.close(), again.close()]);
  });
}

test('a write that waits for space does not block the deletion that frees it', async (t) => {
  const { disk, book: model, storage, pass, fill } = await withLog({});
  await writtenBy(storage, [model.create(2, 'b'), ...appends(model, 50, 2)]);
  await fill();
  storage.applyFiles(appends(model, 30));
  await pass();
  t.is(storage.space, 'full');
  t.is(dataFiles(disk)['1-1.data'], 1_000_000, 'no partial write holds space');
  storage.applyFiles([model.delete(2)]);
  await pass();
  t.deepEqual(dataFiles(disk), { '1-1.data': 1_300_000 });
  await storage.close();
});

test('records that are held for a reader are released when disk space runs low', async (t) => {
  const { disk, book: model, storage, fill } = await withLog({});
  const release = storage.holdRecords();
  storage.applyFiles([model.delete(1)]);
  await save(storage, model, 2);
  const range = { from: 0, to: 1, bytesMax: 1 };
  t.is((await storage.readRecords(1, range)).records.length, 1);
  await fill();
  t.is(storedBytes(disk), 0);
  await t.throwsAsync(storage.readRecords(1, range), { instanceOf: RangeError });
  release();
  await storage.close();
});
