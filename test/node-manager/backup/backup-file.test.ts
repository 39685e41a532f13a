// The backup file format, tested without a server.

import { lstatSync, mkdirSync, readdirSync, symlinkSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { mock } from 'node:test';
import test from 'ava';
import { RECORD_BYTES_MAX } from '#core/base/limits.ts';
import { BackupReader, writeBackup } from '#node-manager/backup/backup-file.ts';
import { writeCalls } from '../../support/process-counters.ts';
import { temporaryFolder } from '../../support/processes.ts';

test('writeBackup: when two backups write to one path at once, the later one is kept whole and the earlier one fails', async (t) => {
  const folder = temporaryFolder(t);
  const path = join(folder, 'copy');
  const [begun, finish] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const earlier = writeBackup(path, async (block) => {
    await block(Buffer.from('earlier'));
    begun.resolve();
    await finish.promise;
    await block(Buffer.from('earlier, too'));
  });
  await begun.promise;
  await writeBackup(path, async (block) => {
    await block(Buffer.from('later'));
    finish.resolve();
    await t.throwsAsync(earlier, { message: /another backup to this file has started/ });
    await block(Buffer.from('later, too'));
  });
  t.deepEqual(readdirSync(folder), ['copy']);
  const reader = await BackupReader.open(path);
  t.teardown(() => reader.close());
  const texts: string[] = [];
  for (let text = 'x'; text !== ''; texts.push(text)) text = Buffer.from(await reader.block()).toString();
  t.deepEqual(texts, ['later', 'later, too', '']);
});

test('BackupReader: returns blocks of every size, including across chunk boundaries', async (t) => {
  const path = join(temporaryFolder(t), 'copy');
  const blocks = [1, 1_048_540, 9, 3_000_000, 1_048_576, 2].map((size, at) =>
    Buffer.alloc(size, `block ${at}`),
  );
  await writeBackup(path, async (block) => {
    for (const bytes of blocks) await block(bytes);
  });
  const reader = await BackupReader.open(path);
  t.teardown(() => reader.close());
  for (const bytes of blocks) t.true(bytes.equals(await reader.block(bytes.length)));
  t.is((await reader.block()).length, 0);
});

test('writeBackup: reports a file system error clearly, and leaves no file behind', async (t) => {
  const folder = temporaryFolder(t);
  const written = writeBackup(join(folder, 'copy'), async () => {
    // Meanwhile something else appears at the path of the backup.
    mkdirSync(join(folder, 'copy', 'full'), { recursive: true });
  });
  await t.throwsAsync(written, { name: 'CommandError', message: /^Cannot write .*copy: E/ });
  t.deepEqual(readdirSync(folder), ['copy']);
});

test('writeBackup: refuses to replace a folder or a link such as /dev/stdout', async (t) => {
  const folder = temporaryFolder(t);
  const link = join(folder, 'stdout');
  symlinkSync(join(folder, 'redirected'), link);
  for (const path of [link, folder]) {
    const written = writeBackup(path, (block) => block(Buffer.from('x')));
    await t.throwsAsync(written, { name: 'CommandError', message: /not a regular file/ });
  }
  t.true(lstatSync(link).isSymbolicLink());
  t.deepEqual(readdirSync(folder), ['stdout']);
});

test('writeBackup: batches small blocks into few writes, and a restart discards earlier blocks', async (t) => {
  const path = join(temporaryFolder(t), 'copy');
  const large = new Uint8Array(3 * 1_048_576).fill(7);
  const before = writeCalls(process.pid);
  await writeBackup(path, async (block, restart) => {
    for (const bytes of [large, Buffer.from('given up')]) await block(bytes);
    await restart();
    await block(large);
    for (let index = 0; index < 10_000; index++) await block(Buffer.from(`${index}`));
  });
  t.true(writeCalls(process.pid) - before < 10_000);
  const reader = await BackupReader.open(path);
  t.teardown(() => reader.close());
  t.true(Buffer.from(await reader.block(large.length)).equals(large));
  for (let index = 0; index < 10_000; index++)
    if (Buffer.from(await reader.block()).toString() !== `${index}`) t.fail(`record ${index}`);
  t.is((await reader.block()).length, 0);
});

test.serial('writeBackup: syncs while it writes, and fails if only such a sync has failed', async (t) => {
  const folder = temporaryFolder(t);
  await using handle = await open(import.meta.filename);
  const failure = Object.assign(new Error('EIO: i/o error, fdatasync'), { syscall: 'fdatasync' });
  const datasync = mock.method(Object.getPrototypeOf(handle), 'datasync', () => Promise.reject(failure));
  t.teardown(() => datasync.mock.restore());
  const written = writeBackup(join(folder, 'copy'), async (block) => {
    await block(new Uint8Array(9 * 1_048_576));
    t.is(datasync.mock.callCount(), 1);
  });
  await t.throwsAsync(written, { name: 'CommandError', message: /Cannot write .*EIO/ });
  t.deepEqual(readdirSync(folder), []);
});

test('BackupReader: reads the largest record, and refuses a larger length before it reads the bytes', async (t) => {
  const path = join(temporaryFolder(t), 'copy');
  await writeBackup(path, async (block) => {
    for (const extra of [0, 1]) await block(new Uint8Array(RECORD_BYTES_MAX + extra), 1);
  });
  const reader = await BackupReader.open(path);
  t.teardown(() => reader.close());
  t.is((await reader.record()).data.length, RECORD_BYTES_MAX);
  await t.throwsAsync(reader.record(), { message: /a block length is corrupt/ });
});
