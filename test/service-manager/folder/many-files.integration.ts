// A folder with enough files for the thread that makes calls in batches.

import * as fs from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { codeOf, tryEach } from '#service-manager/folder/file-calls.ts';
import { LocalFolder } from '#service-manager/folder/local-folder.ts';
import { readCopies, readFiles, Service, walk, writeFiles } from '../../cli/folder/support.ts';
import { connectTo, startServer, temporaryFolder } from '../../support/processes.ts';

test('many files move with their attributes, and only the excluded ones stay', async (t) => {
  const service = new Service(t, await connectTo(t, await startServer(t)));
  const files = Object.fromEntries(
    Array.from({ length: 1_100 }, (_, n) => [`m/${n % 70}/é${n}`, `${n} `.repeat(n * 2)]),
  );
  const patterns = ['*.tmp'];
  const one = await service.first(files, patterns);
  await one.stop();
  const describe = (path: string) => walk(path, (_, { mode, mtimeNs }) => `${mode} ${mtimeNs / 1_000n}`);
  const two = await service.hold(service.node(), { patterns });
  const before = readFiles(one.path);
  t.deepEqual([readFiles(two.path), describe(two.path)], [before, describe(one.path)]);
  writeFiles(two.path, { 'm/1/é1': 'same', 'm/2/é2': 'x'.repeat(300_000) });
  await two.stop();
  writeFiles(one.path, { 'm/3/x.tmp': 'stays' });
  await service.hold(one.path, { patterns });
  t.deepEqual(readFiles(one.path), { ...readFiles(two.path), 'm/3/x.tmp': 'stays' });
  t.deepEqual(readCopies(one.path), { 'previous-1': before });
  // The markers of release 0.12.0 have a hash of stamps in this form.
  const { ino, size, mtimeNs, ctimeNs } = fs.lstatSync(join(one.path, 'm/5'), { bigint: true });
  t.is(
    (await new LocalFolder(one.path, []).list()).get('m/5')?.stamp,
    `${ino} ${size} ${mtimeNs} ${ctimeNs}`,
  );
});

test('a call fails in the same way with and without the thread', async (t) => {
  const missing = join(temporaryFolder(t), 'missing');
  for (const length of [1, 1_000]) {
    const [error] = await tryEach<Error>('lstat', new Array(length).fill([missing]));
    t.deepEqual(
      [codeOf(error), error?.message],
      ['ENOENT', `ENOENT: no such file or directory, lstat '${missing}'`],
    );
  }
});
