// SQLite's journals share the fate of their database.

import test, { type ExecutionContext } from 'ava';
import { LocalFolder } from '#service-manager/folder/local-folder.ts';
import { readCopies, readFiles, Service, writeFiles } from '../../cli/folder/support.ts';
import { connectTo, sharedServer } from '../../support/processes.ts';

const server = sharedServer(test);
const newService = async (t: ExecutionContext) => new Service(t, await connectTo(t, server()));
const database = (name: string, content: string) =>
  Object.fromEntries(['', '-wal', '-shm', '-journal'].map((suffix) => [name + suffix, content]));

for (const name of ['sub/history.db', 'History']) {
  test.serial(
    `the journals of the excluded ${name} stay, even if an earlier release has saved them`,
    async (t) => {
      const service = await newService(t);
      const patterns = [name];
      const one = await service.first({ a: '1', ...database(name, 'one') }, patterns);
      await one.stop();
      t.deepEqual(await service.saved(), { a: '1' });
      const folder = new LocalFolder(one.path, patterns);
      folder.excludes = async (path) => folder.isExcluded(path);
      await (await service.hold(one.path, { folder })).stop();
      for (const mine of [{ [name]: 'two' }, database(name, 'two')]) {
        const two = await service.hold(service.node(mine), { patterns });
        t.deepEqual(readFiles(two.path), { a: '1', ...mine });
        await two.crash();
      }
    },
  );
}

test.serial('journals follow their database in spite of a pattern, and are set aside with it', async (t) => {
  const service = await newService(t);
  const [patterns, files] = [['*-wal', '*-journal'], { 'a.db': 'one', 'a.db-wal': 'one' }];
  await (await service.first({ ...files, 'my-journal': 'private' }, patterns)).stop();
  const { path } = await service.hold(service.node(database('a.db', 'two')), { patterns });
  t.deepEqual([readFiles(path), readCopies(path)], [files, { 'original-1': database('a.db', 'two') }]);
});

test.serial('an excluded database that the node lacks arrives with its own journals only', async (t) => {
  const service = await newService(t);
  const [files, stale] = [
    { 'a.db': 'one', 'a.db-wal': 'one' },
    { 'a.db-wal': 'two', 'a.db-journal': 'two' },
  ];
  await (await service.first(files)).stop();
  const { path } = await service.hold(service.node(stale), { patterns: ['a.db'] });
  t.deepEqual([readFiles(path), readCopies(path)], [files, { 'original-1': stale }]);
});

test.serial(
  'files that are only named like a journal follow, but no journal without its database',
  async (t) => {
    const service = await newService(t);
    const files = { 'travel-journal': '1', 'raft-wal': '1', 'b.db-wal/1': '1' };
    const patterns = ['travel', 'b.db'];
    const one = await service.first({ ...files, 'travel/photo': '1', 'b.db': '1' }, patterns);
    writeFiles(one.path, { 'gone.sqlite-wal': '1' });
    await one.stop();
    t.deepEqual(readFiles((await service.hold(service.node(), { patterns })).path), files);
  },
);
