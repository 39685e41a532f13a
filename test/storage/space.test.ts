// Tests a disk that fills up, and one that fails.

import test from 'ava';
import { utf8 } from '#core/base/bytes.ts';
import { PREALLOCATE_BYTES, PREALLOCATE_RECORD_BYTES_MAX, RESERVE_BYTES_MIN } from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import { openStorage } from '#core/storage/disk-storage.ts';
import type { Storage } from '#core/storage/interface.ts';
import { type Call, FaultyFileSystem, fileError } from '../support/faulty-file-system.ts';
import { eventually } from '../support/processes.ts';
import { same } from '../support/same.ts';
import {
  DurableWatch,
  entry,
  LogModel,
  newStorage,
  openOn,
  openTest,
  TestLogger,
  testClock,
  writeDurably,
} from '../support/storage-kit.ts';
import { DIRECTORY } from './record-kit.ts';

const RESERVE = 262_144;

function open(fileSystem: FaultyFileSystem, logger = new TestLogger()): Promise<Storage> {
  return openTest(DIRECTORY, { fileSystem, logger, reserveBytes: RESERVE });
}

/** Fills the disk until only `bytes` are free. */
async function leaveFree(fileSystem: FaultyFileSystem, bytes: number): Promise<void> {
  fileSystem.capacityBytes = 2 ** 40;
  const { freeBytes } = await fileSystem.space();
  fileSystem.capacityBytes = 2 ** 40 - freeBytes + bytes;
}

test('Space: on a full disk the storage shrinks the reserve file, so that small writes continue', async (t) => {
  const fileSystem = new FaultyFileSystem();
  const logger = new TestLogger();
  const storage = await open(fileSystem, logger);
  t.is(storage.space, 'ok');
  t.is(fileSystem.get(`${DIRECTORY}/reserve`).length, RESERVE);
  await leaveFree(fileSystem, 0);
  for (let index = 1; index <= 500; index++) await writeDurably(storage, { entries: [entry(index)] });
  t.true(storage.counters.noSpace > 0);
  t.true(fileSystem.get(`${DIRECTORY}/reserve`).length < RESERVE);
  t.is(storage.space, 'low');
  await leaveFree(fileSystem, 4 * RESERVE);
  await eventually(() => storage.space === 'ok', 'the reserve file is refilled');
  t.is(fileSystem.get(`${DIRECTORY}/reserve`).length, RESERVE);
  t.true(logger.has('disk space is low') && logger.has('disk space is ok'));
  const again = await openOn(fileSystem.reboot());
  t.is(again.recovered.entries.length, 500);
  await storage.close();
});

test('Space: when the reserve is used up too, writes wait, lose nothing, and resume automatically', async (t) => {
  const { fileSystem, storage } = await newStorage({ reserveBytes: RESERVE });
  const watch = new DurableWatch(storage);
  await watch.reach(storage.write({ entries: [entry(1)] }));
  await leaveFree(fileSystem, 8_192);
  const big = storage.write({ entries: [entry(2, 'x'.repeat(RESERVE + 100_000))] });
  const small = storage.write({ entries: [entry(3)] });
  await eventually(() => storage.space === 'full', 'the write waits');
  t.is(watch.last?.write, 1, 'nothing is reported that is not durable');
  t.true(storage.unpersistedBytes > RESERVE);
  t.is(fileSystem.get(`${DIRECTORY}/reserve`).length, 0);
  // A power cut at this point must leave exactly what was durable.
  const cut = fileSystem.powerCut({ names: 'all', data: 'all' });
  cut.capacityBytes = Infinity;
  t.deepEqual((await openOn(cut)).recovered.entries, [entry(1)]);
  await leaveFree(fileSystem, 10 * RESERVE);
  await watch.reach(Math.max(big, small));
  t.is(storage.unpersistedBytes, 0);
  await eventually(() => storage.space === 'ok', 'the reserve file is refilled');
  await storage.close();
  const again = await open(fileSystem.reboot());
  t.deepEqual(
    again.recovered.entries.map((one) => one.index),
    [1, 2, 3],
  );
  await again.close();
});

// A small batch overwrites preallocated zeros, so it is the preallocation that fails on the full disk.
for (const [what, sizeBytes] of Object.entries({ small: 10, large: PREALLOCATE_BYTES })) {
  test(`Space: a ${what} batch that hits a full disk at any byte is later written whole, with no stray bytes after it`, async (t) => {
    const written = entry(2, 'y'.repeat(sizeBytes));
    for (let room = 0; room < PREALLOCATE_BYTES; room += 8_192) {
      const fileSystem = new FaultyFileSystem();
      const storage = await openTest(DIRECTORY, { fileSystem, reserveBytes: RESERVE });
      await leaveFree(fileSystem, room);
      for (const one of [entry(1), written]) await writeDurably(storage, { entries: [one] });
      // The log continues in a new segment, so the previous segment must end with its last batch.
      t.true(await storage.saveSnapshot(new LogModel().snapshot(1)));
      await storage.close();
      const again = await openOn(fileSystem.reboot());
      same(t, again.recovered.entries, [written], `room ${room}`);
    }
  });
}

test('openStorage: starts on a disk without a free byte, and writes small entries using the reserve', async (t) => {
  const fileSystem = new FaultyFileSystem();
  const first = await open(fileSystem);
  await writeDurably(first, { entries: [entry(1, 'z'.repeat(PREALLOCATE_RECORD_BYTES_MAX))] });
  await leaveFree(fileSystem, 0);
  // Tears the last batch, so that recovery has something to cut. The first was too large to preallocate zeros.
  const disk = fileSystem.reboot();
  const wal = `${DIRECTORY}/wal/0000000000000001.wal`;
  disk.put(wal, Buffer.concat([disk.get(wal), Buffer.from('torn')]));
  await leaveFree(disk, 0);
  const storage = await open(disk);
  t.is(storage.recovered.cutBytes, 4);
  same(t, storage.recovered.entries, [entry(1, 'z'.repeat(PREALLOCATE_RECORD_BYTES_MAX))]);
  const again = new DurableWatch(storage);
  await again.reach(storage.write({ entries: [entry(2, 'release'.repeat(1_000))] }));
  await eventually(() => storage.space === 'low', 'space is reported as low');
  await storage.close();
  await first.close();
});

test('openStorage: a fresh directory on a small file system gets a reserve file that fits', async (t) => {
  const cases = [
    { capacityBytes: 16 * 1_048_576, reserveFileBytes: 1_048_576, space: 'ok' },
    { capacityBytes: 1_048_576, reserveFileBytes: RESERVE_BYTES_MIN, space: 'ok' },
    // Even the smallest reserve file would not fit, so none is created.
    { capacityBytes: 100_000, reserveFileBytes: undefined, space: 'low' },
  ];
  for (const expected of cases) {
    const { capacityBytes } = expected;
    const fileSystem = new FaultyFileSystem();
    fileSystem.capacityBytes = capacityBytes;
    // Unlike `open`, this leaves the size of the reserve to the storage.
    const ports = { fileSystem, clock: testClock, entropy: new Prng(1), logger: new TestLogger() };
    const storage = await openStorage({ directory: DIRECTORY, ...ports });
    const reserveFileBytes = fileSystem.contents().get(`${DIRECTORY}/reserve`)?.length;
    t.deepEqual({ capacityBytes, reserveFileBytes, space: storage.space }, expected);
    await writeDurably(storage, { entries: [entry(1)] });
    await storage.close();
  }
});

test('saveSnapshot: aborts when the disk is full, and loses nothing', async (t) => {
  const { fileSystem, storage, model } = await newStorage({ reserveBytes: RESERVE });
  await writeDurably(storage, { entries: [entry(1), entry(2)] });
  storage.applyFiles([model.create(1, 'a'), model.append(1, 'x')]);
  t.true(await storage.saveSnapshot(model.snapshot(1)));
  await leaveFree(fileSystem, 0);
  const large = { ...model.snapshot(2), machine: new Uint8Array(2 * RESERVE) };
  t.false(await storage.saveSnapshot(large));
  t.is(storage.counters.snapshots, 1);
  t.is(fileSystem.get(`${DIRECTORY}/reserve`).length, RESERVE, 'the reserve is kept for essential writes');
  t.deepEqual(fileSystem.paths('.new'), [], 'no partial snapshot occupies space');
  const cut = await openOn(fileSystem.reboot());
  t.is(cut.recovered.snapshot?.index, 1);
  t.deepEqual(cut.recovered.entries, [entry(2)]);
  await leaveFree(fileSystem, 10 * RESERVE);
  t.true(await storage.saveSnapshot(large));
  await storage.close();
});

test('applyFiles: records wait in memory while the disk is full, are readable, and get written later', async (t) => {
  const { fileSystem, storage, model } = await newStorage({ reserveBytes: RESERVE });
  await writeDurably(storage, { entries: [entry(1)] });
  storage.applyFiles([model.create(1, 'a')]);
  await leaveFree(fileSystem, 0);
  const records = Array.from({ length: 6 }, (_, at) => `${at}`.repeat(100_000));
  storage.applyFiles(records.map((record) => model.append(1, record)));
  await eventually(() => storage.space === 'full', 'the files wait for room');
  t.false(await storage.saveSnapshot(model.snapshot(1)), 'a snapshot is refused instead of waiting');
  const { records: found } = await storage.readRecords(1, { from: 0, to: 6, bytesMax: 1_000_000 });
  t.deepEqual(
    found.map((bytes) => Buffer.from(bytes).toString()),
    records,
  );
  await leaveFree(fileSystem, 20 * RESERVE);
  await eventually(() => storage.space === 'ok', 'there is room');
  await storage.close();
  same(t, fileSystem.get(`${DIRECTORY}/files/a`), model.plain(1));
});

test('saveSnapshot: a snapshot that is refused because its records wait for room does not delay later work', async (t) => {
  const { fileSystem, storage, model } = await newStorage({ reserveBytes: RESERVE });
  await writeDurably(storage, { entries: [entry(1)] });
  await leaveFree(fileSystem, 0);
  storage.applyFiles([model.create(1, 'a'), model.append(1, 'x'.repeat(2 * RESERVE))]);
  const saved = storage.saveSnapshot(model.snapshot(1));
  storage.applyFiles([model.create(2, 'b'), model.append(2, 'y')]);
  t.false(await saved);
  await leaveFree(fileSystem, 10 * RESERVE);
  await storage.filesWritten();
  for (const id of [1, 2]) {
    const name = model.logs.get(id)?.info.name;
    t.true(model.plain(id).equals(fileSystem.get(`${DIRECTORY}/files/${name}`)), name);
  }
  await storage.close();
});

test('close: returns while writes wait for room, and keeps what was durable', async (t) => {
  const { fileSystem, storage } = await newStorage({ reserveBytes: RESERVE });
  await writeDurably(storage, { entries: [entry(1)] });
  await leaveFree(fileSystem, 0);
  storage.write({ entries: [entry(2, 'x'.repeat(2 * RESERVE))] });
  await eventually(() => storage.space === 'full', 'the write waits');
  await storage.close();
  const disk = fileSystem.reboot();
  disk.capacityBytes = Infinity;
  const again = await open(disk);
  t.deepEqual(again.recovered.entries, [entry(1)]);
  t.false(again.recovered.sealed);
  await again.close();
});

for (const what of ['state', 'records']) {
  test(`close: returns while the ${what} of another server's snapshot waits for free space, and the old log stays intact`, async (t) => {
    const { fileSystem, storage, model } = await newStorage({ reserveBytes: RESERVE });
    const failures: Error[] = [];
    storage.onFatal((error) => failures.push(error));
    await writeDurably(storage, { entries: [entry(1)] });
    const large = 'x'.repeat(2 * RESERVE);
    model.create(1, 'a');
    storage.stage([{ type: 'begin', id: 1, name: 'a', start: 0, bytes: 0, chain: 0 }]);
    await storage.filesWritten();
    await leaveFree(fileSystem, 0);
    if (what === 'records') {
      model.append(1, large);
      storage.stage([{ type: 'record', id: 1, data: utf8(large) }]);
    }
    const machine = utf8(what === 'state' ? large : 'small');
    const saved = storage.saveSnapshot({ ...model.snapshot(50, 9), machine });
    storage.write({ entries: [entry(51, 'behind', 9)] });
    await eventually(() => storage.space === 'full', 'it waits');
    await storage.close();
    t.false(await saved);
    t.deepEqual(failures, []);
    const disk = fileSystem.reboot();
    disk.capacityBytes = Infinity;
    const again = await open(disk);
    t.deepEqual(again.recovered.entries, [entry(1)]);
    await again.close();
  });
}

test('saveSnapshot: a directory that cannot be synced for lack of space is fatal, because the file is already renamed', async (t) => {
  for (const folder of ['wal', 'snapshots']) {
    const fileSystem = new FaultyFileSystem();
    const storage = await openTest(DIRECTORY, { fileSystem, reserveBytes: 0 });
    const model = new LogModel();
    await writeDurably(storage, { entries: [entry(1)] });
    fileSystem.intercept = ({ operation, path }) => {
      if (operation === 'syncDirectory' && path.endsWith(folder)) throw fileError('ENOSPC', operation, path);
    };
    await t.throwsAsync(storage.saveSnapshot(model.snapshot(1)), { message: /Cannot make the name/ }, folder);
    fileSystem.intercept = () => {};
    storage.write({ entries: [entry(2)] });
    await storage.close();
    const again = await openOn(fileSystem.reboot());
    t.true(again.recovered.snapshot?.index === 1 || again.recovered.entries.length === 1, folder);
  }
});

const FAILURES: readonly Call['operation'][] = ['write', 'sync'];
for (const operation of FAILURES) {
  test(`Wal: a failing ${operation} is fatal once, and nothing is reported durable or retried`, async (t) => {
    const { fileSystem, storage } = await newStorage({ reserveBytes: RESERVE });
    const watch = new DurableWatch(storage);
    const errors: Error[] = [];
    storage.onFatal((error) => errors.push(error));
    await watch.reach(storage.write({ entries: [entry(1)] }));
    let failures = 0;
    fileSystem.intercept = (call) => {
      if (call.operation !== operation || !call.path.includes('/wal/')) return;
      failures += 1;
      throw fileError('EIO', operation, call.path);
    };
    storage.write({ entries: [entry(2)] });
    storage.write({ hardState: { term: 5, votedFor: 'x', commitIndex: 0 } });
    await eventually(() => errors.length > 0, 'the failure is reported');
    fileSystem.intercept = () => {};
    storage.write({ entries: [entry(3)] });
    await t.throwsAsync(storage.saveSnapshot(new LogModel().snapshot(1)), { message: /failed/ });
    await storage.close();
    t.is(failures, 1);
    t.is(errors.length, 1);
    t.is((errors[0] as Error & { code?: string }).code, 'EIO');
    t.is(watch.last?.write, 1);
    const again = await openOn(fileSystem.reboot());
    t.false(again.recovered.sealed);
    t.deepEqual(again.recovered.entries[0], entry(1));
  });
}

test('applyFiles: a failing write into a record file is fatal once', async (t) => {
  const { fileSystem, storage, model } = await newStorage({ reserveBytes: RESERVE });
  const errors: Error[] = [];
  storage.onFatal((error) => errors.push(error));
  fileSystem.intercept = (call) => {
    if (call.path.endsWith('.data') && call.operation === 'write') throw fileError('EIO', 'write', call.path);
  };
  storage.applyFiles([
    model.create(1, 'a'),
    model.append(1, 'x'),
    model.create(2, 'b'),
    model.append(2, 'x'),
  ]);
  await eventually(() => errors.length > 0, 'the failure is reported');
  await storage.close();
  t.is(errors.length, 1);
});
