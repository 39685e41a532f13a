// Damaged and foreign files at a start. repair.test.ts has the repair of records.

import { appendFile, cp, link, mkdir, readdir, readFile, rename, stat, writeFile } from 'node:fs/promises';
import test from 'ava';
import { utf8Text } from '#core/base/bytes.ts';
import { SCRUB_PAUSE_MS } from '#core/base/limits.ts';
import { DamageError } from '#core/storage/interface.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { temporaryFolder } from '../support/processes.ts';
import { LogModel, openOn, openTest, TestLogger } from '../support/storage-kit.ts';
import { assertRecords, DIRECTORY, dataFiles, makeLog, openAt, save, TINY } from './record-kit.ts';

test('openStorage: a bit flipped in the snapshot or the identity is corruption, reported with file and offset', async (t) => {
  const { disk } = await makeLog(['alpha', 'b', 'gamma', 'delta']);
  for (const [path, bytes] of disk.contents()) {
    if (!/\/snapshots\/|\/identity$/.test(path)) continue;
    for (let at = 0; at < bytes.length; at++) {
      const damaged = disk.reboot();
      const copy = Buffer.from(bytes);
      copy[at] = (copy[at] as number) ^ (1 << (at % 8));
      damaged.put(path, copy);
      const before = [...damaged.contents()].map(([name, content]) => [name, content.toString('hex')]);
      const error = await t.throwsAsync(openOn(damaged), { instanceOf: DamageError }, `${path} at ${at}`);
      t.deepEqual(
        [...damaged.contents()].map(([name, content]) => [name, content.toString('hex')]),
        before,
      );
      t.is(error?.file, path.slice(DIRECTORY.length + 1));
    }
  }
});

test('openStorage: truncates what the record files hold beyond the manifest', async (t) => {
  const { disk } = await makeLog(['alpha', 'b', 'gamma']);
  for (const name of ['1-1.data', '1-1.index']) {
    const path = `${DIRECTORY}/store/${name}`;
    const whole = disk.get(path);
    const longer = disk.reboot();
    longer.put(path, Buffer.concat([whole, Buffer.from('rest of a write that no snapshot covers')]));
    await (await openOn(longer)).close();
    t.deepEqual(longer.get(path), whole, 'data beyond the manifest is truncated');
  }
});

test('openStorage: does not fall back from a corrupt snapshot to an older one', async (t) => {
  const { disk, model } = await makeLog(['alpha']);
  const older = [...disk.contents()].find(([path]) => path.includes('/snapshots/'));
  const storage = await openOn(disk);
  await save(storage, model, 2);
  await storage.close();
  const newer = [...disk.contents().keys()].find((path) => path.includes('/snapshots/')) ?? '';
  disk.put(older?.[0] ?? '', older?.[1] ?? Buffer.alloc(0));
  const both = disk.reboot();
  const opened = await openOn(both);
  t.is(opened.recovered.snapshot?.index, 2, 'the newer of two intact snapshots is used');
  t.is(both.paths('/snapshots/').length, 1);
  disk.put(newer, disk.get(newer).subarray(0, 50));
  const error = await t.throwsAsync(openOn(disk.reboot()), { instanceOf: DamageError });
  t.is(error?.file, newer.slice(DIRECTORY.length + 1));
});

test('openStorage: intact record files of another history are corruption', async (t) => {
  const [{ disk }, other] = [await makeLog(['alpha', 'beta']), await makeLog(['other', 'data'])];
  for (const path of disk.paths('/store/')) disk.put(path, other.disk.get(path));
  await t.throwsAsync(openOn(disk), {
    instanceOf: DamageError,
    message: /not the one that the snapshot has/,
  });
});

test('openStorage: a deferred repair leaves the snapshot’s records alone, at any moment of a rewrite', async (t) => {
  for (let turns = 0; turns < 400; turns += 10) {
    const { disk, model } = await makeLog(['alpha'.repeat(20), 'beta', 'gamma']);
    const clock = new ManualClock();
    const storage = await openAt(disk, {}, { ...TINY, clock, logsCheckedMax: 0 });
    storage.applyFiles([{ type: 'trim', id: 1, before: 1 }]);
    const written = storage.filesWritten();
    for (let turn = 0; turn < turns; turn++) await null;
    clock.advance(SCRUB_PAUSE_MS);
    await written;
    await storage.close();
    t.is(dataFiles(disk)['1-2.data'], 'betagamma'.length);
    await assertRecords(await openAt(disk.reboot(), {}), model);
  }
});

test('openStorage: keeps foreign files in files/, and moves one aside with a warning if a log needs its name', async (t) => {
  const directory = temporaryFolder(t);
  const first = await openTest(directory);
  const model = new LogModel();
  first.applyFiles([model.create(1, 'a'), model.append(1, 'x'), model.create(2, 'b'), model.append(2, 'y')]);
  await save(first, model, 1);
  await first.close();
  await writeFile(`${directory}/files/notes`, 'mine');
  await writeFile(`${directory}/files/c`, 'mine too');
  // An editor that saves by renaming leaves its own file under the name.
  await writeFile(`${directory}/edited`, 'edited');
  await rename(`${directory}/edited`, `${directory}/files/a`);
  // An extra hard link to a log counts as the storage's own file, so the storage removes it.
  await link(`${directory}/files/b`, `${directory}/files/copy`);
  const logger = new TestLogger();
  const storage = await openTest(directory, { logger });
  t.is(await readFile(`${directory}/files/a`, 'utf8'), 'x', 'the log is back under its name');
  t.is(await readFile(`${directory}/files/.displaced-a-1`, 'utf8'), 'edited');
  t.is(await readFile(`${directory}/files/notes`, 'utf8'), 'mine');
  await t.throwsAsync(readFile(`${directory}/files/copy`), { code: 'ENOENT' });
  t.true(
    logger.has('renamed a file in files/') && logger.has('kept a file in files/ that bramble did not create'),
  );
  storage.applyFiles([model.create(3, 'c'), model.append(3, 'z')]);
  await save(storage, model, 2);
  t.is(await readFile(`${directory}/files/c`, 'utf8'), 'z');
  t.is(await readFile(`${directory}/files/.displaced-c-1`, 'utf8'), 'mine too');
  await storage.close();
});

test('openStorage: restores the hard links in a directory that was copied without them, so each log is stored once', async (t) => {
  const directory = temporaryFolder(t);
  const first = await openTest(directory);
  const model = new LogModel();
  first.applyFiles([model.create(1, 'a'), model.append(1, 'abc'), model.create(2, 'b')]);
  await save(first, model, 1);
  await first.close();
  const copy = temporaryFolder(t);
  await cp(directory, copy, { recursive: true });
  t.is((await stat(`${copy}/files/a`)).nlink, 1);
  const logger = new TestLogger();
  const storage = await openTest(copy, { logger });
  t.is((await stat(`${copy}/files/a`)).nlink, 2);
  t.deepEqual(await readdir(`${copy}/files`), ['a', 'b']);
  t.false(logger.has('renamed a file in files/'));
  await storage.close();
});

test('applyFiles: a file is not rewritten from a damaged index entry, and the server continues', async (t) => {
  const { disk, model } = await makeLog(['one'.repeat(20), 'two', 'three']);
  const logger = new TestLogger();
  const storage = await openAt(disk, {}, { ...TINY, logger });
  const failures: Error[] = [];
  storage.onFatal((error) => failures.push(error));
  disk.put(`${DIRECTORY}/store/1-1.index`, disk.get(`${DIRECTORY}/store/1-1.index`).fill(59, 64, 65));
  storage.applyFiles([model.trim(1, 1)]);
  await storage.filesWritten();
  t.true(logger.has('trimmed records stay on the disk'));
  t.deepEqual(dataFiles(disk), { '1-1.data': 68 });
  await t.throwsAsync(storage.readRecords(1, { from: 1, to: 2, bytesMax: 10 }), { instanceOf: DamageError });
  await save(storage, model, 2);
  await storage.close();
  t.deepEqual(failures, []);
});

test("readRecords: detects that another program wrote into a log's file", async (t) => {
  const directory = temporaryFolder(t);
  const storage = await openTest(directory);
  const model = new LogModel();
  storage.applyFiles([model.create(1, 'a'), model.append(1, 'abc'), model.append(1, 'def')]);
  await save(storage, model, 1);
  await writeFile(`${directory}/files/a`, 'abcdxf', { flag: 'r+' });
  const range = { from: 1, to: 2, bytesMax: 100 };
  const error = await t.throwsAsync(storage.readRecords(1, range), { instanceOf: DamageError });
  t.is(error?.offset, 3);
  t.is((await storage.readRecords(1, { ...range, from: 0 })).records.length, 1);
  await storage.close();
  await writeFile(`${directory}/files/a`, 'abcdef', { flag: 'r+' });
  await appendFile(`${directory}/files/a`, 'more');
  await (await openTest(directory)).close();
  t.is(await readFile(`${directory}/files/a`, 'utf8'), 'abcdef', 'the added bytes are truncated');
});

test('readRecords: a record that ends before it begins is reported as damaged, not as trimmed', async (t) => {
  const { disk } = await makeLog(['one', 'two', 'three']);
  const storage = await openOn(disk);
  // The end of the first record, after the header's 64 bytes.
  disk.put(`${DIRECTORY}/store/1-1.index`, disk.get(`${DIRECTORY}/store/1-1.index`).fill(1, 66, 67));
  const range = { from: 1, to: 2, bytesMax: 100 };
  const error = await t.throwsAsync(storage.readRecords(1, range), { instanceOf: DamageError });
  t.is(error?.file, 'store/1-1.index');
});

for (const logsCheckedMax of [100, 0]) {
  test(`openStorage: keeps a foreign folder in store/ when a start checks ${logsCheckedMax} logs`, async (t) => {
    const directory = temporaryFolder(t);
    const storage = await openTest(directory);
    const model = new LogModel();
    storage.applyFiles([model.create(1, 'a'), model.append(1, 'alpha')]);
    await save(storage, model, 1);
    await storage.close();
    await mkdir(`${directory}/store/@eaDir`);
    const again = await openTest(directory, { logsCheckedMax });
    again.onFatal((error) => t.fail(error.message));
    await save(again, model, 2);
    await again.close();
    t.deepEqual(await readdir(`${directory}/store`), ['1-1.data', '1-1.index', '@eaDir']);
  });
}

test('openStorage: if a log is trimmed to its end before its damaged index is checked, new records are still readable', async (t) => {
  const { disk, model } = await makeLog(['alpha', 'beta']);
  const path = `${DIRECTORY}/store/1-1.index`;
  disk.put(path, Buffer.concat([disk.get(path).subarray(0, -1), Buffer.from([0])]));
  const storage = await openAt(disk, {}, { ...TINY, logsCheckedMax: 0 });
  storage.applyFiles([model.trim(1, 2), model.append(1, 'gamma')]);
  await save(storage, model, 2);
  t.deepEqual((await storage.readRecords(1, { from: 2, to: 3, bytesMax: 99 })).records.map(utf8Text), [
    'gamma',
  ]);
  await storage.close();
});
