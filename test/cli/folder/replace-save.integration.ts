// How `folder restore` replaces the last save, once it has the lock.

import { randomBytes } from 'node:crypto';
import test, { type ExecutionContext } from 'ava';
import { replaceSave } from '#cli/folder/replace-save.ts';
import { takeSnapshot, withOwnersOf } from '#cli/folder/snapshot.ts';
import { logName, type Saved } from '#service-manager/folder/format.ts';
import { LocalFolder } from '#service-manager/folder/local-folder.ts';
import { filesIn, lastSave, type Source } from '#service-manager/folder/sources.ts';
import { connectTo, sharedServer } from '../../support/processes.ts';
import { intercepted, readCopies, readFiles, Service, writeFiles } from './support.ts';

const server = sharedServer(test);
const newService = async (t: ExecutionContext) => new Service(t, await connectTo(t, server()));
const from = (path: string): Source => filesIn(new LocalFolder(path, []));

async function replace(service: Service, path: string, source: Source, client = service.client) {
  const [snapshot, lock] = [await takeSnapshot(source), await client.lock(service.name, { ttlMs: 60_000 })];
  const home = new LocalFolder(path, []);
  return replaceSave({ client, lock, home, snapshot, preparedBy: null, warn: () => {} }).finally(() =>
    lock.release(),
  );
}

test.serial('an interruption at any request leaves the old files or the new ones', async (t) => {
  const service = await newService(t);
  const old = { a: 'old', 'b/c': 'old', big: 'old' };
  const { path, stop } = await service.first(old);
  await stop();
  const wanted = service.node({ 'a/c': 'new', b: '', big: randomBytes(600_000) });
  const cut = () => Promise.reject(new Error('cut'));
  let appends = 0;
  for (const client of [
    intercepted(service.client, 'append', (call) => (++appends > 1 ? cut() : call())),
    intercepted(service.client, 'write', cut),
  ]) {
    await t.throwsAsync(replace(service, path, from(wanted), client), { message: /cut/ });
    t.deepEqual(await service.saved(), old);
  }
  const unanswered = intercepted(service.client, 'write', (call) => call().then(cut));
  await t.throwsAsync(replace(service, path, from(wanted), unanswered), { message: /may or may not/ });
  t.is(await replace(service, path, from(wanted)), null);
  await service.hold(path);
  t.deepEqual(readFiles(path), readFiles(wanted));
  t.deepEqual(readCopies(path), { 'replaced-1': old, 'previous-1': old });
});

test.serial('restoring the last save overrules the files that continue it', async (t) => {
  const service = await newService(t);
  const { path, save, crash } = await service.first({ a: '1' });
  const data = randomBytes(700_000);
  for (const size of [300_000, 700_000, 280_000]) {
    writeFiles(path, { a: data.subarray(0, size) });
    await save();
  }
  const saved = readFiles(path);
  writeFiles(path, { a: 'broken' });
  await crash();
  await replace(service, path, lastSave(service.client, service.name));
  await service.hold(path);
  t.deepEqual([readFiles(path), readCopies(path)], [saved, { 'unsaved-1': { a: 'broken' } }]);
});

test.serial('if the last save is damaged, each node keeps its files for good', async (t) => {
  const service = await newService(t);
  const { path, stop } = await service.first({ a: 'old' });
  await stop();
  await service.client.logs.delete(logName(service.name, 0));
  await replace(service, service.node(), from(service.node({ a: 'new' })));
  await service.hold(path);
  t.deepEqual([readFiles(path), readCopies(path)], [{ a: 'new' }, { 'original-1': { a: 'old' } }]);
});

test.serial('the replaced files include a journal whose database was renamed', async (t) => {
  const service = await newService(t);
  const old = { 'app.db.bak': 'pages', 'app.db-wal': 'latest' };
  const { path, stop } = await service.first(old);
  await stop();
  await replace(service, path, from(service.node({ 'app.db': 'new' })));
  t.deepEqual(readCopies(path), { 'replaced-1': old });
});

test.serial('a folder that keeps changing is no version', async (t) => {
  const path = (await newService(t)).node({ a: '' });
  const folder = new LocalFolder(path, []);
  const list = folder.list.bind(folder);
  folder.list = () => list().finally(() => writeFiles(path, { [randomBytes(4).toString('hex')]: '' }));
  await t.throwsAsync(takeSnapshot(filesIn(folder)), { message: /keeps changing/ });
});

test('files that root has unpacked get the service’s owners', (t) => {
  const entries = (mode: number, owners: Record<string, number>) =>
    new Map(Object.entries(owners).map(([path, uid]) => [path, { entry: { uid, mode } } as Saved]));
  const result = withOwnersOf(
    entries(0o700, { '': 5, db: 6 }),
    entries(0o755, { '': 9, db: 0, 'db/new': 0, other: 7 }),
    [0],
  );
  t.deepEqual(
    [...result.values()].map(({ entry }) => `${entry.uid} ${entry.mode.toString(8)}`),
    ['5 700', '6 755', '6 755', '7 755'],
  );
});
