// The logs' record files: reading, writing and closing.

import { readFile } from 'node:fs/promises';
import test from 'ava';
import { concatBytes, utf8, utf8Text } from '#core/base/bytes.ts';
import { CLOSE_FILES_MS, FILE_CHUNK_BYTES, RECORD_BYTES_MAX, RECORDS_SYNC_BYTES } from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import { FaultyFileSystem, fileError } from '../support/faulty-file-system.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { temporaryFolder } from '../support/processes.ts';
import {
  entry,
  LogModel,
  newStorage,
  openOn,
  openTest,
  stillClock,
  TestLogger,
  writeDurably,
} from '../support/storage-kit.ts';
import { assertRecords, DIRECTORY, makeLog, openAt, save } from './record-kit.ts';

test('readRecords: reads any range of 10,000 small records', async (t) => {
  const directory = temporaryFolder(t);
  const storage = await openTest(directory);
  const model = new LogModel();
  const texts = Array.from({ length: 10_000 }, (_, at) => `record ${at}\n`);
  storage.applyFiles([model.create(1, 'many'), ...texts.map((text) => model.append(1, text))]);
  const read = async (from: number, to: number, bytesMax = 1_000_000) =>
    (await storage.readRecords(1, { from, to, bytesMax })).records.map(utf8Text);
  // This read happens while the records are still being written to the file.
  // Compared as one string each, since comparing long lists takes ava seconds.
  const whole = texts.join('|');
  t.true((await read(0, 10_000)).join('|') === whole);
  await save(storage, model, 1);
  t.true((await read(0, 10_000)).join('|') === whole);
  t.deepEqual(await read(4_095, 4_098), texts.slice(4_095, 4_098), 'across two parts of the index');
  t.deepEqual(await read(9_999, 20_000), texts.slice(9_999), 'the last one');
  t.deepEqual(await read(10_000, 20_000), [], 'at count');
  const some = await read(100, 10_000, 5_000);
  t.is(some.join('|'), texts.slice(100, 100 + some.length).join('|'));
  t.true(some.join('').length <= 5_000);
  t.true(some.join('').length + (texts[100 + some.length] ?? '').length > 5_000, 'as many as fit');
  await storage.close();
  t.is(await readFile(`${directory}/files/many`, 'utf8'), texts.join(''));
});

test('readRecords: records of 1 MiB, one byte, and both mixed', async (t) => {
  const directory = temporaryFolder(t);
  const storage = await openTest(directory);
  const model = new LogModel();
  const random = new Prng(3);
  const large = random.bytes(1_048_576);
  const records = [large, random.bytes(1), random.bytes(1_048_575), large, random.bytes(7)];
  storage.applyFiles([model.create(1, 'large'), ...records.map((record) => model.append(1, record))]);
  for (const round of ['from memory', 'from the disk']) {
    const read = async (from: number, bytesMax: number) =>
      (await storage.readRecords(1, { from, to: 5, bytesMax })).records.length;
    t.is(await read(0, 1), 1, `${round}: the first record is returned even above the limit`);
    t.is(await read(0, 1_048_576), 1, round);
    t.is(await read(0, 1_048_577), 2, round);
    t.is(await read(0, 2_097_151), 2, round);
    t.is(await read(0, 2_097_152), 3, round);
    t.is(await read(1, 10_000_000), 4, round);
    const { records: all } = await storage.readRecords(1, { from: 0, to: 5, bytesMax: 10_000_000 });
    t.true(Buffer.concat(all).equals(Buffer.concat(records)), round);
    if (round === 'from memory') await save(storage, model, 1);
  }
  await storage.close();
  t.true((await readFile(`${directory}/files/large`)).equals(concatBytes(records)));
});

test('readRecords: a trimmed log keeps its record numbers, and after a small trim its file', async (t) => {
  const directory = temporaryFolder(t);
  const open = () => openTest(directory, { clock: stillClock });
  const storage = await open();
  const model = new LogModel();
  const texts = Array.from({ length: 100 }, (_, at) => `<${at}>`);
  storage.applyFiles([model.create(1, 'a'), ...texts.map((text) => model.append(1, text))]);
  storage.applyFiles([model.trim(1, 40), model.append(1, '<100>'), model.trim(1, 60)]);
  const read = async (from: number) =>
    (await storage.readRecords(1, { from, to: 200, bytesMax: 10_000 })).records.map(utf8Text);
  t.deepEqual(await read(60), [...texts.slice(60), '<100>'], 'at the start');
  await t.throwsAsync(read(59), { instanceOf: RangeError }, 'below the start');
  await save(storage, model, 1);
  t.deepEqual(await read(60), [...texts.slice(60), '<100>']);
  t.deepEqual(await read(61), [...texts.slice(61), '<100>']);
  // Trims the log until it is empty, then appends again.
  storage.applyFiles([model.trim(1, 101), model.append(1, 'next')]);
  t.deepEqual(await read(101), ['next']);
  await save(storage, model, 2);
  t.deepEqual(await read(101), ['next']);
  await storage.close();
  const again = await open();
  t.deepEqual((await again.readRecords(1, { from: 101, to: 200, bytesMax: 10 })).records.map(utf8Text), [
    'next',
  ]);
  again.applyFiles([model.append(1, 'last')]);
  await again.close();
  const before = `${texts.join('')}<100>`;
  t.is(await readFile(`${directory}/files/a`, 'utf8'), `${before}nextlast`);
  await (await open()).close();
  t.is(
    await readFile(`${directory}/files/a`, 'utf8'),
    `${before}next`,
    'entries after the snapshot are replayed',
  );
});

test('readRecords: an in-flight read survives the trim, the deletion and the snapshot that follow', async (t) => {
  const { disk, model } = await makeLog(['one', 'two', 'three']);
  const storage = await openOn(disk);
  const range = { from: 0, to: 3, bytesMax: 100 };
  const first = storage.readRecords(1, range);
  storage.applyFiles([model.trim(1, 2)]);
  const second = storage.readRecords(1, { ...range, from: 2 });
  storage.applyFiles([model.delete(1)]);
  await save(storage, model, 2);
  t.deepEqual((await first).records.map(utf8Text), ['one', 'two', 'three']);
  t.deepEqual((await second).records.map(utf8Text), ['three']);
  await save(storage, model, 3);
  t.deepEqual(disk.paths('/store/'), [], 'and then the files are gone');
});

test('close: a snapshot that is still syncing the files of many logs is aborted, and nothing is lost', async (t) => {
  const { fileSystem, storage, model } = await newStorage();
  await writeDurably(storage, { entries: [entry(1)] });
  const logs = 50;
  for (let id = 1; id <= logs; id++)
    storage.applyFiles([model.create(id, `log-${id}`), model.append(id, 'x')]);
  let synced = 0;
  let closed: Promise<void> | null = null;
  fileSystem.intercept = ({ operation, path }) => {
    if (operation !== 'sync' || !path.includes('/store/')) return;
    synced += 1;
    closed ??= storage.close();
  };
  t.false(await storage.saveSnapshot(model.snapshot(1)));
  await closed;
  t.true(synced < logs, `${synced} of ${2 * logs} files synced`);
  const again = await openTest(DIRECTORY, { fileSystem: fileSystem.reboot() });
  t.is(again.recovered.snapshot, null);
  t.is(again.recovered.entries.length, 1);
  await again.close();
});

for (const [what, at] of [
  ['whose state is being written', { folder: '/snapshots/', index: 1 }],
  ['from another server whose records are being synced', { folder: '/store/', index: 9 }],
] as const) {
  test(`close: a snapshot ${what} is aborted, and nothing is lost`, async (t) => {
    const { fileSystem, storage, model } = await newStorage();
    storage.onFatal((error) => t.fail(error.message));
    await writeDurably(storage, { entries: [entry(1)] });
    storage.applyFiles([model.create(1, 'a'), model.append(1, 'x')]);
    let closed: Promise<void> | null = null;
    fileSystem.intercept = ({ operation, path }) => {
      if (operation !== 'open' && path.includes(at.folder)) closed ??= storage.close();
    };
    const snapshot = { ...model.snapshot(at.index), machine: new Uint8Array(3 * FILE_CHUNK_BYTES) };
    t.false(await storage.saveSnapshot(snapshot));
    await closed;
    const again = await openTest(DIRECTORY, { fileSystem: fileSystem.reboot() });
    t.is(again.recovered.snapshot, null);
    t.is(again.recovered.entries.length, 1);
    await again.close();
  });
}

test('close: a shutdown on a slow disk leaves the record files incomplete, and the next start can replay the effects', async (t) => {
  const fileSystem = new FaultyFileSystem();
  const clock = new ManualClock();
  const logger = new TestLogger();
  const storage = await openTest(DIRECTORY, { fileSystem, clock, logger });
  const model = new LogModel();
  const effects = Array.from({ length: 20 }, (_, id) => model.create(id + 1, `log-${id}`));
  fileSystem.intercept = ({ path }) => {
    // Creating one log exhausts the shutdown deadline.
    if (path.endsWith('.data')) clock.advance(CLOSE_FILES_MS);
  };
  storage.applyFiles(effects);
  await storage.close();
  t.true(logger.has('lag behind the WAL'));
  const again = await openTest(DIRECTORY, { fileSystem: fileSystem.reboot() });
  t.true(again.recovered.sealed);
  again.applyFiles(effects);
  await again.close();
});

test('applyFiles: unsynced records do not accumulate until the next snapshot', async (t) => {
  const { fileSystem, storage, model } = await newStorage();
  let waiting = 0;
  let most = 0;
  fileSystem.intercept = ({ operation, path, bytes }) => {
    if (!path.endsWith('.data')) return;
    waiting = operation === 'sync' ? 0 : waiting + bytes;
    most = Math.max(most, waiting);
  };
  storage.applyFiles([model.create(1, 'large')]);
  for (let turn = 0; turn < 12; turn++) storage.applyFiles([model.append(1, 'x'.repeat(RECORD_BYTES_MAX))]);
  await save(storage, model, 1);
  // The batch that goes over the limit may be as large as the limit.
  t.true(most > 0 && most <= 2 * RECORDS_SYNC_BYTES, `${most} bytes`);
  await storage.close();
});

test('applyFiles: keeps the records of logs that are created and written during a snapshot or a split', async (t) => {
  const fileSystem = new FaultyFileSystem();
  const storage = await openAt(fileSystem, {});
  storage.onFatal((error) => t.fail(error.message));
  await writeDurably(storage, { entries: [entry(1)] });
  const model = new LogModel();
  storage.applyFiles([model.create(1, 'a')]);
  for (let count = 0; count < 8; count++) storage.applyFiles([model.append(1, `${count}`.repeat(600_000))]);
  const saved = storage.saveSnapshot(model.snapshot(1));
  storage.applyFiles([model.create(2, 'b'), model.append(2, 'during the snapshot')]);
  t.true(await saved);
  storage.applyFiles([model.trim(1, 5)]);
  storage.applyFiles([model.create(3, 'c'), model.append(3, 'during the trim'), model.append(1, 'too')]);
  storage.applyFiles([model.delete(2), model.create(4, 'b'), model.append(4, 'again')]);
  await storage.filesWritten();
  await assertRecords(storage, model);
  await storage.close();
  t.is(fileSystem.get(`${DIRECTORY}/files/b`).toString(), 'again');
  t.is(fileSystem.get(`${DIRECTORY}/files/c`).toString(), 'during the trim');
});

test('Storage.stage: a log that is staged, deleted and created again keeps its new files when the old ones are removed', async (t) => {
  const storage = await openTest(DIRECTORY, { fileSystem: new FaultyFileSystem() });
  const model = new LogModel();
  const release = storage.holdRecords();
  storage.stage([
    { type: 'begin', id: 1, name: 'a', start: 0, bytes: 0, chain: 0 },
    { type: 'record', id: 1, data: utf8('x') },
  ]);
  storage.applyFiles([{ type: 'delete', id: 1, name: 'a' }, model.create(1, 'a'), model.append(1, 'x')]);
  await storage.filesWritten();
  release();
  storage.applyFiles([model.create(2, 'b'), model.delete(2)]);
  await storage.filesWritten();
  const { records } = await storage.readRecords(1, { from: 0, to: 1, bytesMax: 10 });
  t.deepEqual(records.map(utf8Text), ['x']);
  await save(storage, model, 1);
  await storage.close();
});

test('onFatal: is called even if the disk hangs after its first error', async (t) => {
  const { disk, model } = await makeLog(['alpha']);
  const storage = await openTest(DIRECTORY, { fileSystem: disk });
  const fatal = new Promise<Error>((resolve) => storage.onFatal(resolve));
  let hasFailed = false;
  disk.intercept = ({ operation, path }) => {
    if (hasFailed) return new Promise(() => {});
    if (operation !== 'write' || !path.endsWith('/1-1.data')) return;
    hasFailed = true;
    throw fileError('EIO', 'write', path);
  };
  storage.applyFiles([model.append(1, 'beta')]);
  t.regex((await fatal).message, /EIO/);
});
