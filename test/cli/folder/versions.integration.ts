// Which files the commands take for the version that an owner has named.

import { join } from 'node:path';
import test from 'ava';
import { notableSaves } from '#cli/folder/notable-saves.ts';
import { sharedServer, temporaryFolder } from '../../support/processes.ts';
import { readFiles, writeFiles } from './support.ts';

const server = sharedServer(test);
const folder = (...args: string[]) => server().run(['folder', ...args]);

test('of a thousand saves, the list has a few by age, and those just before files were deleted or cut', (t) => {
  const saves = Array.from({ length: 1_001 }, (_, n) => ({
    digest: `${n}`,
    changedAt: n * 5_000,
    files: (n > 400 ? 2 : 9) + (n % 2),
    bytes: n > 600 ? 0 : n,
  }));
  t.deepEqual(
    notableSaves(saves).map(({ digest }) => Number(digest)),
    [0, 280, 400, 600, 820, 940, 988, 997, 998, 999],
  );
});

test.serial('an interrupted export is no version', async (t) => {
  const path = temporaryFolder(t);
  writeFiles(path, { placed: '1', '.bramble/incoming/1': '2' });
  const { code, stderr } = await folder('restore', 'a', path, '--folder', temporaryFolder(t));
  t.is(code, 1);
  t.regex(stderr, /its export has not finished/);
});

test.serial('a pattern may begin with the folder’s path, as for the service', async (t) => {
  const [home, path] = [temporaryFolder(t), temporaryFolder(t)];
  writeFiles(home, { note: '1', cache: '2' });
  await folder(
    'export',
    'b',
    path,
    '--from',
    'this-node',
    '--folder',
    home,
    '--exclude',
    join(home, 'cache'),
  );
  t.deepEqual(readFiles(path), { note: '1' });
});

test.serial('a folder with the name of a version is not passed over in silence', async (t) => {
  const here = temporaryFolder(t);
  writeFiles(here, { 'previous-2/note': 'corrected' });
  const { stderr } = await server().run(['folder', 'restore', 'c', 'previous-2'], { folder: here });
  t.regex(stderr, /For the folder here, write \.\/previous-2/);
});
