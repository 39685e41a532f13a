// With many logs, the storage limits how many files it opens, and checks the files only after the start.

import test from 'ava';
import { utf8Text } from '#core/base/bytes.ts';
import { LOGS_CHECKED_AT_OPEN_MAX, OPEN_FILES_MAX } from '#core/base/limits.ts';
import { FaultyFileSystem, fileError } from '../support/faulty-file-system.ts';
import {
  abandonedClock,
  DurableWatch,
  entry,
  LogModel,
  newStorage,
  openOn,
  openTest,
  stillClock,
} from '../support/storage-kit.ts';
import { assertRecords, DIRECTORY, makeLog, save } from './record-kit.ts';

/** Counts what a storage does to the logs' files. */
function counting(fileSystem: FaultyFileSystem): { opened: number; written: number } {
  const counts = { opened: 0, written: 0 };
  const open = fileSystem.open.bind(fileSystem);
  fileSystem.open = (path, mode) => {
    if (path.includes('/store/')) counts.opened += 1;
    return open(path, mode);
  };
  fileSystem.intercept = ({ operation, path }) => {
    if (operation !== 'open' && operation !== 'sync' && path.includes('/store/')) counts.written += 1;
  };
  return counts;
}

test('applyFiles: opens the files of many new logs once each, also when it applies them again after a restart', async (t) => {
  // On a real disk one call may be so late that the other logs push its files out of the cache.
  const disk = new FaultyFileSystem();
  const counts = counting(disk);
  const logs = 2 * OPEN_FILES_MAX;
  const model = new LogModel();
  const effects = Array.from({ length: logs }, (_, id) => model.create(id + 1, `log-${id}`));
  for (let id = 1; id <= logs; id++) effects.push(model.append(id, 'record'));
  for (const round of ['new', 'applied again']) {
    counts.opened = 0;
    const storage = await openTest(DIRECTORY, { fileSystem: disk });
    storage.applyFiles(effects);
    await storage.filesWritten();
    await storage.close();
    t.is(counts.opened, 2 * logs, round);
    t.is(disk.get(`${DIRECTORY}/files/log-${logs - 1}`).toString(), 'record');
  }
});

test('HandleCache: with 100 logs the open files stay within their limit', async (t) => {
  const { fileSystem, storage, model } = await newStorage();
  for (let id = 1; id <= 100; id++) storage.applyFiles([model.create(id, `file_${id}`)]);
  for (let round = 0; round < 3; round++) {
    for (let id = 1; id <= 100; id++) storage.applyFiles([model.append(id, `${id}:${round} `)]);
    await save(storage, model, round + 1);
    const reads = Array.from({ length: 100 }, (_, at) =>
      storage.readRecords(at + 1, { from: 0, to: 10, bytesMax: 100 }),
    );
    for (const [at, { records }] of (await Promise.all(reads)).entries()) {
      t.is(records.length, round + 1, `log ${at + 1}`);
    }
  }
  // Concurrent reads may exceed the limit. Operations that run one at a time must not.
  fileSystem.openFilesMax = 0;
  await save(storage, model, 4);
  for (let id = 1; id <= 100; id++) await storage.readRecords(id, { from: 0, to: 10, bytesMax: 100 });
  t.true(fileSystem.openFilesMax <= 64 + 4, `${fileSystem.openFilesMax} open files`);
  await storage.close();
  t.is(fileSystem.openFiles, 0);
});

test('openStorage: with many logs, a start opens none of their files, and a stop does not write to unchanged ones', async (t) => {
  const logs = LOGS_CHECKED_AT_OPEN_MAX + 1;
  const ids = Array.from({ length: logs }, (_, at) => at + 1);
  const disk = new FaultyFileSystem();
  const first = await openOn(disk, { clock: stillClock });
  const model = new LogModel();
  first.applyFiles(ids.flatMap((id) => [model.create(id, `log-${id}`), model.append(id, 'gone')]));
  first.applyFiles(ids.flatMap((id) => [model.append(id, 'kept'), model.trim(id, 1)]));
  await save(first, model, 1);
  const later = ids.map((id) => model.append(id, 'late'));
  new DurableWatch(first);
  first.write({ entries: [entry(2)] });
  first.applyFiles(later, 2);
  await first.filesWritten();
  await first.close();

  const counts = counting(disk);
  const second = await openOn(disk, { clock: stillClock });
  second.applyFiles(later, 2);
  t.deepEqual(counts, { opened: 0, written: 0 }, 'after the start');
  await second.close();
  t.true(counts.opened < logs / 2, `${counts.opened} files opened by a stop`);
  t.is(counts.written, 0, 'after the stop');

  const third = await openOn(disk, { clock: stillClock });
  third.applyFiles(later, 2);
  await third.filesWritten();
  t.is(counts.written, 0, 'the files already hold the replayed records');
  third.applyFiles([model.append(7, 'new')], 3);
  t.deepEqual((await third.readRecords(7, { from: 1, to: 9, bytesMax: 99 })).records.map(utf8Text), [
    ...['kept', 'late', 'new'],
  ]);
  await third.close();
  for (const id of [1, 7, logs])
    t.deepEqual(disk.get(`${DIRECTORY}/files/log-${id}`).toString(), `gone${model.plain(id)}`, `log ${id}`);
});

test('openStorage: a segment that a crash has left does not become part of a later snapshot', async (t) => {
  const { disk, model } = await makeLog(['alpha', 'beta']);
  disk.put(`${DIRECTORY}/store/1-1-3.index`, Buffer.from('torn'));
  const storage = await openTest(DIRECTORY, { fileSystem: disk, logsCheckedMax: 0, clock: abandonedClock });
  storage.applyFiles([model.append(1, 'gamma'), model.append(1, 'delta')]);
  await save(storage, model, 2);
  const again = await openOn(disk.powerCut({ names: 'synced', data: 'synced' }));
  await t.notThrowsAsync(assertRecords(again, model));
  await Promise.all([storage.close(), again.close()]);
});

test('openStorage: a log takes over files that a power cut has torn at any byte, and the next start accepts them', async (t) => {
  const late = { logsCheckedMax: 0, clock: abandonedClock };
  const { disk, model } = await makeLog(['alpha']);
  // A header and these records end with zeros, as a fresh buffer does. Log 3 stays empty, so no later write fills its
  // header up.
  const texts = ['beta\0', '\0\0'];
  const news = [model.create(2, 'b'), ...texts.map((text) => model.append(2, text)), model.create(3, 'c')];
  const before = await openTest(DIRECTORY, { fileSystem: disk, ...late });
  before.applyFiles(news, 2);
  await before.filesWritten();
  await before.close();
  for (const name of ['2-1.index', '2-1.data', '3-1.index']) {
    const path = `${DIRECTORY}/store/${name}`;
    const whole = disk.get(path);
    for (let size = 0; size < whole.length; size++) {
      const torn = disk.reboot();
      torn.put(path, whole.subarray(0, size));
      const storage = await openTest(DIRECTORY, { fileSystem: torn, ...late });
      storage.applyFiles(news, 2);
      await save(storage, model, 2);
      await storage.close();
      const again = await openOn(torn.reboot());
      const { records } = await again.readRecords(2, { from: 0, to: 9, bytesMax: 99 });
      t.deepEqual(records.map(utf8Text), texts, `${path} with ${size} bytes`);
      await again.close();
    }
  }
});

test('openStorage: after a failed sync a start writes the records again, though the files seem to hold them', async (t) => {
  const { disk, model } = await makeLog(['alpha']);
  const late = { logsCheckedMax: 0, clock: abandonedClock };
  const storage = await openTest(DIRECTORY, { fileSystem: disk, ...late });
  const news = [model.append(1, 'beta')];
  storage.applyFiles(news, 2);
  disk.intercept = ({ operation, path }) => {
    if (operation === 'sync' && path.endsWith('/1-1.data')) throw fileError('EIO', 'sync', path);
  };
  await t.throwsAsync(save(storage, model, 2), { message: /EIO|failed|no snapshot/ });
  await storage.close();
  const after = disk.reboot();
  const written: string[] = [];
  after.intercept = ({ operation, path }) => {
    if (operation === 'write') written.push(path);
  };
  const again = await openTest(DIRECTORY, { fileSystem: after, ...late });
  again.applyFiles(news, 2);
  await again.filesWritten();
  t.true(written.includes(`${DIRECTORY}/store/1-1.data`));
  await again.close();
});
