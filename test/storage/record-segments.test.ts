// What trims cost and free: segments, the plain file, cluster version 4, and a full disk.

import test from 'ava';
import { RESERVE_BYTES_MIN, SPACE_CHECK_MS } from '#core/base/limits.ts';
import type { FileEffect } from '#core/state-machine/commands.ts';
import type { Storage } from '#core/storage/interface.ts';
import { FaultyFileSystem } from '../support/faulty-file-system.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { LogModel } from '../support/storage-kit.ts';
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
  const storage = await openAt(disk, cluster, { clock, reserveBytes: RESERVE_BYTES_MIN });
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
  return { disk, book: model, storage, pass, fill };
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

test('segments have a sixteenth of the retention limit, and files/ has the last one', async (t) => {
  const { disk, book: model, storage } = await withLog({ keep: { bytes: 4_800_000 } });
  const sizes = {
    '1-1.data': 300_000,
    '1-1-30.data': 300_000,
    '1-1-60.data': 300_000,
    '1-1-90.data': 100_000,
  };
  t.deepEqual(dataFiles(disk), sizes);
  t.true(disk.get(`${DIRECTORY}/files/a`).equals(model.plain(1).subarray(900_000)));
  const read = await storage.readRecords(1, { from: 28, to: 100, bytesMax: 35 * RECORD_BYTES - 1 });
  t.true(Buffer.concat(read).equals(model.plain(1).subarray(280_000, 620_000)), 'a read across segments');
  await storage.close();
});

test('a trim writes nothing, and frees segments at once unless the snapshot needs them', async (t) => {
  const { disk, book: model, storage } = await withLog({ keep: { bytes: 1_600_000 } });
  await writtenBy(storage, appends(model, 100));
  t.is(await writtenBy(storage, [model.trim(1, 155)]), 0);
  t.is(storedBytes(disk), 1_000_000 + 500_000);
  t.true(storage.replacedBytes >= 1_000_000);
  await save(storage, model, 2);
  t.true(storedBytes(disk) < 450_000 + 130_000);
  t.is(storage.replacedBytes, 0);
  await assertRecords(storage, model);
  await storage.close();
});

test('a replay of the write-ahead log does not write the records that it trims', async (t) => {
  const storage = await openAt(new FaultyFileSystem(), { keep: { ageMs: 1_000 } });
  const model = new LogModel();
  const effects = [model.create(1, 'a')];
  for (let round = 0; round < 20; round++) effects.push(...appends(model, 5), model.trim(1, 5 * round));
  t.true((await writtenBy(storage, effects)) < 6 * RECORD_BYTES);
  await assertRecords(storage, model);
  await storage.close();
});

test('below cluster version 5 a trim only moves the start; after the upgrade the file is the first segment', async (t) => {
  const cluster = { version: 4, keep: { bytes: 1_000_000 } };
  const { disk, book: model, storage, pass } = await withLog(cluster);
  t.is(await writtenBy(storage, [model.trim(1, 50)]), 0);
  await writtenBy(storage, appends(model, 1));
  await save(storage, model, 2);
  t.deepEqual(dataFiles(disk), { '1-1.data': 1_010_000 });
  cluster.version = 5;
  await writtenBy(storage, appends(model, 1));
  await pass();
  t.deepEqual(dataFiles(disk), { '1-1.data': 1_010_000, '1-1-101.data': 10_000 });
  await assertRecords(storage, model);
  await storage.close();
});

test('the upgrade to cluster version 5 frees earlier trims without a further write', async (t) => {
  const cluster = { version: 4 };
  const { disk, book: model, storage, pass } = await withLog(cluster);
  await writtenBy(storage, [model.trim(1, 90)]);
  await save(storage, model, 2);
  cluster.version = 5;
  await pass();
  t.is(storedBytes(disk), 100_000);
  await assertRecords(storage, model);
  await storage.close();
});

test('a plain file is split only once a trim frees as much as is copied, and is never copied again', async (t) => {
  const { disk, book: model, storage } = await withLog({});
  t.is(await writtenBy(storage, [model.trim(1, 40)]), 0);
  t.true((await writtenBy(storage, [model.trim(1, 50)])) < 510_000);
  for (let before = 51; before < 90; before++) t.is(await writtenBy(storage, [model.trim(1, before)]), 0);
  await save(storage, model, 2);
  t.true(storedBytes(disk) <= 110_000 + 65_536);
  await assertRecords(storage, model);
  await storage.close();
});

for (const [version, before] of [
  [5, 20],
  [5, 100],
  [4, 95],
  [4, 100],
] as const) {
  test(`on a full disk at cluster version ${version}, a trim of ${before} % of a plain file frees that much`, async (t) => {
    const { disk, book: model, storage, pass, fill } = await withLog({ version });
    await fill();
    storage.applyFiles([model.trim(1, before)]);
    await pass();
    await save(storage, model, 2);
    t.is(storedBytes(disk), (100 - before) * RECORD_BYTES);
    const again = await openAt(disk.powerCut({ names: 'synced', data: 'synced' }), { version });
    await assertRecords(again, model);
    await Promise.all([storage.close(), again.close()]);
  });
}

test('below cluster version 5 a remainder that cannot fit is not copied, and the reserve file is untouched', async (t) => {
  const { disk, book: model, storage, pass, fill } = await withLog({ version: 4 });
  await fill();
  t.is(await writtenBy(storage, [model.trim(1, 50)]), 0);
  await pass();
  t.is(disk.get(`${DIRECTORY}/reserve`).length, RESERVE_BYTES_MIN);
  await storage.close();
});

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
  t.is((await storage.readRecords(1, range)).length, 1);
  await fill();
  t.is(storedBytes(disk), 0);
  await t.throwsAsync(storage.readRecords(1, range), { instanceOf: RangeError });
  release();
  await storage.close();
});
