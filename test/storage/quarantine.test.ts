// The storage quarantines corrupt files and starts empty, even after a crash during the move.

import { mkdir, readdir, readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import test from 'ava';
import { Prng } from '#core/base/prng.ts';
import { quarantine } from '#core/storage/directory/quarantine.ts';
import { rootedFileSystem } from '#core/storage/fs/file-system.ts';
import { realFileSystem } from '#core/storage/fs/real-file-system.ts';
import { DamageError } from '#core/storage/interface.ts';
import { temporaryFolder } from '../support/processes.ts';
import { DurableWatch, entries, openTest, TestLogger } from '../support/storage-kit.ts';

/** A directory with a log, whose identity is damaged. */
async function damaged(t: Parameters<typeof temporaryFolder>[0]): Promise<{ directory: string; id: string }> {
  const directory = temporaryFolder(t);
  const storage = await openTest(directory);
  await new DurableWatch(storage).reach(storage.write({ entries: entries(1, 20) }));
  await storage.close();
  const identity = join(directory, 'identity');
  const bytes = await readFile(identity);
  bytes[25] = (bytes[25] as number) ^ 1;
  await writeFile(identity, bytes);
  return { directory, id: storage.recovered.storageId };
}

test('openStorage: refuses a corrupt directory, or with setsDamageAside quarantines its files and logs their location', async (t) => {
  const { directory, id } = await damaged(t);
  await t.throwsAsync(() => openTest(directory), { instanceOf: DamageError });
  const logger = new TestLogger();
  const storage = await openTest(directory, { setsDamageAside: true, logger, entropy: new Prng(2) });
  t.true(storage.recovered.fresh);
  t.deepEqual(storage.recovered.entries, []);
  t.not(storage.recovered.storageId, id, 'the directory has a new storage id');
  t.is(logger.lines[0]?.fields.movedTo, join(directory, 'damaged-1'));
  await storage.close();
  t.deepEqual(await readdir(join(directory, 'damaged-1')), [
    'files',
    'identity',
    'snapshots',
    'store',
    'wal',
  ]);
});

test('openStorage: after a crash during the quarantine, the directory still counts as corrupt, not as empty or intact', async (t) => {
  const moved = ['identity', 'files', 'store', 'snapshots'];
  for (let count = 1; count <= moved.length; count++) {
    const { directory } = await damaged(t);
    await mkdir(join(directory, 'damaged-1'));
    for (const name of moved.slice(0, count)) {
      await rename(join(directory, name), join(directory, 'damaged-1', name));
    }
    await t.throwsAsync(() => openTest(directory), { instanceOf: DamageError }, `${count} moved`);
    const storage = await openTest(directory, { setsDamageAside: true });
    t.true(storage.recovered.fresh);
    await storage.close();
    t.true((await readdir(directory)).includes('damaged-2'));
  }
});

test('quarantine: gives up on a disk that is corrupted repeatedly', async (t) => {
  const directory = temporaryFolder(t);
  const fileSystem = rootedFileSystem(realFileSystem, directory, () => {});
  for (let count = 1; count <= 5; count++) t.is(await quarantine(fileSystem), `damaged-${count}`);
  t.is(await quarantine(fileSystem), null);
});
