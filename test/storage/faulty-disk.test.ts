// Tests the slow-disk and full-disk faults on real files.

import test from 'ava';
import { FaultyDisk } from '#core/storage/fs/faulty-disk.ts';
import { isNoSpace } from '#core/storage/fs/file-system.ts';
import { realFileSystem } from '#core/storage/fs/real-file-system.ts';
import { temporaryFolder } from '../support/processes.ts';
import { testClock } from '../support/storage-kit.ts';

test('FaultyDisk: during a full-disk fault, only freed space can be written again', async (t) => {
  const folder = temporaryFolder(t);
  const disk = new FaultyDisk(realFileSystem, testClock);
  const { fileSystem } = disk;
  const filler = await fileSystem.open(`${folder}/ballast`, 'create');
  await filler.write(new Uint8Array(1_000), 0);
  const file = await fileSystem.open(`${folder}/log`, 'create');
  await file.write(new Uint8Array(100), 0);

  disk.set({ delayMs: 0, full: true });
  t.is((await fileSystem.space(folder)).freeBytes, 0);
  await file.write(new Uint8Array(100).fill(1), 0);
  const error = await t.throwsAsync(file.write(new Uint8Array(100), 100));
  t.true(isNoSpace(error));
  t.is(disk.hits('full-disk'), 1);
  await filler.truncate(850);
  t.is((await fileSystem.space(folder)).freeBytes, 150);
  await file.write(new Uint8Array(100), 100);
  await t.throwsAsync(file.write(new Uint8Array(100), 200), { code: 'ENOSPC' });
  await filler.close();
  await fileSystem.remove(`${folder}/ballast`);
  await file.write(new Uint8Array(900), 200);

  disk.set({ delayMs: 0, full: false });
  await file.write(new Uint8Array(5_000), 1_100);
  t.true((await fileSystem.space(folder)).freeBytes > 0);
  await file.close();
});

test('FaultyDisk: a slow disk adds the given delay to each sync, until the fault ends', async (t) => {
  const folder = temporaryFolder(t);
  const disk = new FaultyDisk(realFileSystem, testClock);
  const file = await disk.fileSystem.open(`${folder}/log`, 'create');
  await file.write(new Uint8Array(10), 0);
  disk.set({ delayMs: 50, full: false });
  const before = testClock.now();
  await file.sync();
  await disk.fileSystem.syncDirectory(folder);
  t.true(testClock.now() - before >= 100);
  t.is(disk.hits('slow-disk'), 2);
  disk.set({ delayMs: 0, full: false });
  await file.sync();
  t.is(disk.hits('slow-disk'), 0);
  await file.close();
});
