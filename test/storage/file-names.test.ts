// The logs' files on a file system that ignores case, as on most Macs and in Windows folders.

import test from 'ava';
import { utf8Text } from '#core/base/bytes.ts';
import type { FileSystem } from '#core/storage/fs/file-system.ts';
import { FaultyFileSystem } from '../support/faulty-file-system.ts';
import { LogModel, openTest, TestLogger } from '../support/storage-kit.ts';
import { DIRECTORY, save } from './record-kit.ts';

/** The same disk, but `Log` and `log` are one name. It lists the names in `shown` with their original case. */
function caseInsensitive(disk: FaultyFileSystem, shown: readonly string[] = []): FileSystem {
  const low = (path: string): string => path.toLowerCase();
  return {
    open: (path, mode) => disk.open(low(path), mode),
    async list(path) {
      const names = await disk.list(low(path));
      return names.map((name) => shown.find((other) => low(other) === name) ?? name);
    },
    status: (path) => disk.status(low(path)),
    makeDirectory: (path) => disk.makeDirectory(low(path)),
    syncDirectory: (path) => disk.syncDirectory(low(path)),
    link: (from, to) => disk.link(low(from), low(to)),
    symbolicLink: (target, path) => disk.symbolicLink(target, low(path)),
    readLink: (path) => disk.readLink(low(path)),
    rename: (from, to) => disk.rename(low(from), low(to)),
    remove: (path) => disk.remove(low(path)),
    space: () => disk.space(),
    lock: (path) => disk.lock(low(path)),
    processId: disk.processId,
    processStart: (id) => disk.processStart(id),
  };
}

/** What is in files/, by name. */
function plainFiles(disk: FaultyFileSystem): Record<string, string | null> {
  const paths = [...disk.contents()].filter(([path]) => path.startsWith(`${DIRECTORY}/files/`));
  return Object.fromEntries(paths.map(([path, bytes]) => [path.slice(12), utf8Text(bytes)]));
}

test('openStorage: logs whose names differ only in case get a file each, even if the file system ignores case', async (t) => {
  const disk = new FaultyFileSystem();
  const model = new LogModel();
  const logger = new TestLogger();
  const first = await openTest(DIRECTORY, { fileSystem: caseInsensitive(disk), logger });
  for (const [at, name] of ['log', 'Log', 'LOG', 'file_7'].entries()) {
    first.applyFiles([model.create(at + 1, name), model.append(at + 1, `of ${name}`)]);
  }
  await save(first, model, 1);
  const expected = { log: 'of log', 'log+1': 'of Log', 'log+7': 'of LOG', file_7: 'of file_7' };
  t.deepEqual(plainFiles(disk), expected);
  first.applyFiles([model.delete(2)]);
  await save(first, model, 2);
  await first.close();
  const second = await openTest(DIRECTORY, { fileSystem: caseInsensitive(disk.reboot()), logger });
  await second.close();
  const { 'log+1': _gone, ...kept } = expected;
  t.deepEqual(plainFiles(disk), kept);
  t.deepEqual(logger.lines, []);
});

test('openStorage: renames the files of a directory that was written as if case mattered', async (t) => {
  const disk = new FaultyFileSystem();
  const model = new LogModel();
  const first = await openTest(DIRECTORY, { fileSystem: disk });
  first.applyFiles([
    model.create(1, 'Log'),
    model.append(1, 'one'),
    model.create(2, 'Copied'),
    model.append(2, 'two'),
  ]);
  await save(first, model, 1);
  await first.close();
  t.deepEqual(plainFiles(disk), { Log: 'one', Copied: 'two' }, 'the names as they are');
  const moved = disk.reboot();
  // `cp -r` turns a hard link into a separate file.
  moved.drop(`${DIRECTORY}/files/Copied`);
  moved.put(`${DIRECTORY}/files/copied`, Buffer.from('two'));
  await moved.rename(`${DIRECTORY}/files/Log`, `${DIRECTORY}/files/log`);
  const logger = new TestLogger();
  const storage = await openTest(DIRECTORY, {
    fileSystem: caseInsensitive(moved, ['Log', 'Copied']),
    logger,
  });
  t.deepEqual(
    (await storage.readRecords(1, { from: 0, to: 1, bytesMax: 9 })).records,
    [Buffer.from('one')].map((b) => new Uint8Array(b)),
  );
  await storage.close();
  t.deepEqual(plainFiles(moved), { 'log+1': 'one', 'copied+1': 'two' });
  t.deepEqual(logger.lines, []);
});
