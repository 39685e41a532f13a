// Files that root has left in the folder of a service with another user. Needs root, to act as both.

import { execFileSync } from 'node:child_process';
import { chmodSync, chownSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { readCopies, readFiles, Service, writeFiles } from '../../cli/folder/support.ts';
import { connectTo, sharedServer } from '../../support/processes.ts';

const server = sharedServer(test);
const USER = 41_883;

async function asUser<T>(step: () => Promise<T>): Promise<T> {
  process.seteuid!(USER);
  return step().finally(() => process.seteuid!(0));
}

async function start(t: ExecutionContext) {
  const service = new Service(t, await connectTo(t, server()));
  const { path, stop } = await service.first({ a: '1', 'sub/b': '1' });
  execFileSync('chown', ['-R', String(USER), path]);
  await stop();
  const hide = (name: string): void => {
    chownSync(join(path, name), 0, 0);
    chmodSync(join(path, name), 0o700);
  };
  return { service, path, hide, holder: await asUser(() => service.hold(path)) };
}

test.serial('unreadable files that no save has are skipped, and survive every restore', async (t) => {
  const { service, path, hide, holder } = await start(t);
  writeFiles(path, { a: '2', 'ä.bak': 'root', 'sub/private/c': 'root' });
  for (const name of ['ä.bak', 'sub/private']) hide(name);
  await asUser(holder.save);
  t.deepEqual(holder.saver.skipped, ['sub/private', 'ä.bak']);
  t.deepEqual(await service.saved(), { a: '2', 'sub/b': '1' });
  t.false(await asUser(() => holder.saver.hasChanges()));
  await asUser(holder.stop);
  const returnAfter = async (files: Record<string, string>): Promise<void> => {
    const other = await service.hold(service.node());
    writeFiles(other.path, files);
    await other.stop();
    await asUser(async () => (await service.hold(path)).stop());
  };
  for (const a of ['3', '4']) await returnAfter({ a });
  await t.throwsAsync(returnAfter({ 'sub/private': '' }), {
    message: /"sub\/private" belongs to another user/,
  });
  t.deepEqual(readFiles(path), { a: '4', 'sub/b': '1', 'sub/private/c': 'root' });
  t.deepEqual(readCopies(path), {
    'original-1': { a: '2', 'sub/b': '1', [Buffer.from('ä.bak').toString('latin1')]: 'root' },
    'previous-1': { a: '3', 'sub/b': '1' },
  });
});

for (const name of ['a', 'sub']) {
  test.serial(`a save fails if the saved "${name}" becomes unreadable`, async (t) => {
    const { service, hide, holder } = await start(t);
    hide(name);
    await t.throwsAsync(asUser(holder.save), { message: new RegExp(`cannot read "${name}"`) });
    t.true(await asUser(() => holder.saver.hasChanges()));
    t.deepEqual(await service.saved(), { a: '1', 'sub/b': '1' });
  });
}
