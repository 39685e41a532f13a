import { mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { ForeignFilesError } from '#core/storage/directory/ownership.ts';
import { DamageError } from '#core/storage/interface.ts';
import { temporaryFolder } from '../support/processes.ts';
import { openTest } from '../support/storage-kit.ts';

async function folderWith(t: ExecutionContext, paths: readonly string[]): Promise<string> {
  const folder = temporaryFolder(t);
  for (const path of paths) {
    await mkdir(dirname(join(folder, path)), { recursive: true });
    if (path.endsWith('/')) await mkdir(join(folder, path));
    else await writeFile(join(folder, path), 'mine');
  }
  return folder;
}

test('openStorage: refuses a directory that holds foreign files, and leaves it unchanged', async (t) => {
  for (const paths of [
    ['package.json', 'src/index.ts', 'src/a.ts', 'README.md', '.git/HEAD'],
    ['store/index.ts', 'files/a.txt'],
    ['wal/notes'],
    ['identity'],
    ['lost+found/', 'photo.jpg'],
  ]) {
    const folder = await folderWith(t, paths);
    const before = await readdir(folder, { recursive: true });
    // The storage quarantines its own corrupt files, but never foreign files.
    const opened = openTest(folder, { setsDamageAside: true });
    const error = await t.throwsAsync(opened, { instanceOf: ForeignFilesError }, paths.join());
    t.regex(error?.message ?? '', /contains unrelated files \(.*\)$/);
    t.deepEqual(await readdir(folder, { recursive: true }), before);
  }
  const error = await t.throwsAsync(openTest(await folderWith(t, ['a', 'b', 'c', 'd', 'e'])));
  t.regex(error?.message ?? '', /\(a, b, c and 2 more\)/);
});

test('openStorage: accepts a new disk, the leftovers of an interrupted first start, and its own directory with foreign files added', async (t) => {
  const folder = await folderWith(t, ['lost+found/', 'wal/', 'files/', 'bramble.pid', 'identity.new']);
  await (await openTest(folder)).close();
  await writeFile(join(folder, 'notes'), 'mine');
  await (await openTest(folder)).close();
  t.true((await readdir(folder)).includes('notes'));
  // A damaged directory still counts as a server's directory.
  await rm(join(folder, 'identity'));
  await writeFile(join(folder, 'store', '1-1.data'), 'records');
  await t.throwsAsync(openTest(folder), { instanceOf: DamageError });
});
