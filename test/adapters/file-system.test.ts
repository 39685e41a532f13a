// One contract for the real file system, the simulator's, and the one that the storage tests crash.

import { stat } from 'node:fs/promises';
import test, { type ExecutionContext } from 'ava';
import { Prng } from '#core/base/prng.ts';
import { type FileSystem, readWhole, rootedFileSystem } from '#core/storage/fs/file-system.ts';
import { realFileSystem } from '#core/storage/fs/real-file-system.ts';
import { Disk } from '#sim/world/disk.ts';
import { mount } from '#sim/world/mounted.ts';
import { FaultyFileSystem } from '../support/faulty-file-system.ts';
import { temporaryFolder } from '../support/processes.ts';
import { runningWorld } from './world.ts';

const MAKERS: Record<string, (t: ExecutionContext) => Promise<{ fileSystem: FileSystem; root: string }>> = {
  realFileSystem: async (t) => ({ fileSystem: realFileSystem, root: temporaryFolder(t) }),
  MountedDisk: async (t) => {
    const { events, life } = runningWorld(t);
    const fileSystem = mount(new Disk(events, new Prng(1)), life);
    await fileSystem.makeDirectory('/root');
    return { fileSystem, root: '/root' };
  },
  FaultyFileSystem: async () => {
    const fileSystem = new FaultyFileSystem();
    await fileSystem.makeDirectory('/root');
    return { fileSystem, root: '/root' };
  },
};

for (const [name, make] of Object.entries(MAKERS)) {
  test(`${name}: a file is written, read, truncated and visible under each of its names`, async (t) => {
    const { fileSystem, root } = await make(t);
    const file = await fileSystem.open(`${root}/a`, 'create');
    await file.write(Buffer.from('hello'), 0);
    await file.write(Buffer.from('J'), 0);
    await file.write(Buffer.from('!'), 6);
    await file.sync();
    const target = Buffer.alloc(10, 0xff);
    t.is(await file.read(target, 1), 6, 'to the end of the file');
    t.is(target.toString('latin1', 0, 6), 'ello\0!');
    t.is(await file.read(target, 100), 0, 'beyond the end');
    await file.truncate(5);
    await file.close();
    await fileSystem.link(`${root}/a`, `${root}/b`);
    const [a, b] = [await fileSystem.status(`${root}/a`), await fileSystem.status(`${root}/b`)];
    t.deepEqual(a, b);
    t.is(a?.size, 5);
    t.is(a?.type, 'file');
    t.deepEqual(await fileSystem.list(root), ['a', 'b']);
    await fileSystem.rename(`${root}/a`, `${root}/b`);
    t.deepEqual(
      await fileSystem.list(root),
      ['a', 'b'],
      'renaming between two names of one file does nothing',
    );
    await fileSystem.remove(`${root}/a`);
    await fileSystem.rename(`${root}/b`, `${root}/c`);
    await fileSystem.syncDirectory(root);
    t.deepEqual(await fileSystem.list(root), ['c']);
    t.is(await fileSystem.status(`${root}/b`), null);
  });

  test(`${name}: an operation that fails reports the matching error code`, async (t) => {
    const { fileSystem, root } = await make(t);
    await t.throwsAsync(fileSystem.open(`${root}/none`, 'read'), { code: 'ENOENT' });
    await t.throwsAsync(fileSystem.open(`${root}/none`, 'write'), { code: 'ENOENT' });
    await t.throwsAsync(fileSystem.remove(`${root}/none`), { code: 'ENOENT' });
    await t.throwsAsync(fileSystem.rename(`${root}/none`, `${root}/x`), { code: 'ENOENT' });
    await t.throwsAsync(fileSystem.list(`${root}/none`), { code: 'ENOENT' });
    await (await fileSystem.open(`${root}/a`, 'create')).close();
    await t.throwsAsync(fileSystem.open(`${root}/a`, 'create'), { code: 'EEXIST' });
    await t.throwsAsync(fileSystem.link(`${root}/a`, `${root}/a`), { code: 'EEXIST' });
    await t.throwsAsync(fileSystem.symbolicLink('x', `${root}/a`), { code: 'EEXIST' });
    await t.throwsAsync(fileSystem.readLink(`${root}/a`), { code: 'EINVAL' });
    await t.throwsAsync(fileSystem.makeDirectory(`${root}/a`), { code: 'EEXIST' });
    await t.throwsAsync(fileSystem.open(`${root}/none/a`, 'create'), { code: 'ENOENT' });
    await t.throwsAsync(fileSystem.link(`${root}/a`, `${root}/none/a`), { code: 'ENOENT' });
    await t.throwsAsync(fileSystem.rename(`${root}/a`, `${root}/none/a`), { code: 'ENOENT' });
    await t.throwsAsync(fileSystem.syncDirectory(`${root}/none`), { code: 'ENOENT' });
  });

  test(`${name}: concurrent calls create directories with the same missing parents`, async (t) => {
    const { fileSystem, root } = await make(t);
    for (let round = 0; round < 20; round++) {
      const paths = ['a/b', 'a/b', 'a/c', 'a', 'a/b', 'a/c'].map((path) => `${root}/${round}/${path}`);
      await Promise.all(paths.map((path) => fileSystem.makeDirectory(path)));
      t.deepEqual(await fileSystem.list(`${root}/${round}/a`), ['b', 'c']);
    }
  });

  test(`${name}: exactly one of several concurrent calls creates, links, renames or removes a name`, async (t) => {
    const { fileSystem, root } = await make(t);
    const races: [string, () => Promise<void>][] = [
      ['EEXIST', async () => (await fileSystem.open(`${root}/a`, 'create')).close()],
      ['EEXIST', () => fileSystem.link(`${root}/a`, `${root}/b`)],
      ['EEXIST', () => fileSystem.symbolicLink('a', `${root}/s`)],
      ['ENOENT', () => fileSystem.rename(`${root}/b`, `${root}/c`)],
      ['ENOENT', () => fileSystem.remove(`${root}/a`)],
    ];
    for (const [code, call] of races) {
      const outcomes = await Promise.all(
        [1, 2, 3].map(() =>
          call().then(
            () => 'ok',
            (error) => error.code,
          ),
        ),
      );
      t.deepEqual(outcomes.sort(), [code, code, 'ok']);
    }
    t.deepEqual(await fileSystem.list(root), ['c', 's']);
  });

  test(`${name}: concurrent writes and syncs of one file all take effect, and it outlives its name`, async (t) => {
    const { fileSystem, root } = await make(t);
    const file = await fileSystem.open(`${root}/a`, 'create');
    const parts = Array.from({ length: 12 }, (_, at) => Buffer.alloc(700, at + 1));
    const writes = parts.map((part, at) => file[at % 2 === 0 ? 'write' : 'writeDurably'](part, at * 700));
    await Promise.all([...writes, file.sync(), file.sync(), fileSystem.syncDirectory(root)]);
    t.true(Buffer.concat(parts).equals(await readWhole(fileSystem, `${root}/a`)));
    await fileSystem.remove(`${root}/a`);
    const found = parts.map(() => Buffer.alloc(700));
    await Promise.all(found.map((target, at) => file.read(target, at * 700)));
    t.deepEqual(found, parts);
    await file.close();
  });

  test(`${name}: symbolic links, directories, space and processes`, async (t) => {
    const { fileSystem, root } = await make(t);
    await fileSystem.symbolicLink('12 ab', `${root}/link`);
    t.is(await fileSystem.readLink(`${root}/link`), '12 ab');
    await fileSystem.makeDirectory(`${root}/x/y/z`);
    await fileSystem.makeDirectory(`${root}/x/y/z`);
    t.is((await fileSystem.status(`${root}/x/y/z`))?.type, 'directory');
    const { freeBytes, totalBytes } = await fileSystem.space(root);
    t.true(freeBytes > 0 && freeBytes <= totalBytes);
    const start = await fileSystem.processStart(fileSystem.processId);
    t.not(start, null);
    t.is(await fileSystem.processStart(fileSystem.processId), start);
    t.is(await fileSystem.processStart(2 ** 22 + 1), null);
  });

  test(`${name}: rootedFileSystem sees the same files under its directory, and counts what is written`, async (t) => {
    const { fileSystem, root } = await make(t);
    let written = 0;
    const rooted = rootedFileSystem(fileSystem, root, (bytes) => {
      written += bytes;
    });
    const file = await rooted.open('a', 'replace');
    await file.write(Buffer.from('abc'), 0);
    await file.close();
    t.is(written, 3);
    t.deepEqual(await rooted.list('.'), ['a']);
    t.is((await fileSystem.status(`${root}/a`))?.size, 3);
  });
}

test('realFileSystem.makeDirectory: other users of the machine cannot access the directory', async (t) => {
  const root = temporaryFolder(t);
  await realFileSystem.makeDirectory(`${root}/data`);
  t.is((await stat(`${root}/data`)).mode & 0o007, 0);
});
