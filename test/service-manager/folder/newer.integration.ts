// Files that have more changes than a crash may lose, and files that the owner has declared the first.

import test, { type ExecutionContext } from 'ava';
import type { Held, Setting } from '#service-manager/folder/decision.ts';
import { LocalFolder } from '#service-manager/folder/local-folder.ts';
import {
  overruleFirstMark,
  readMarker,
  writeFirstMark,
  writeMarker,
} from '#service-manager/folder/markers.ts';
import { listNewerCopies } from '#service-manager/folder/set-aside.ts';
import { intercepted, readCopies, Service, writeFiles } from '../../cli/folder/support.ts';
import { connectTo, sharedServer, temporaryFolder } from '../../support/processes.ts';

const server = sharedServer(test);
const newService = async (t: ExecutionContext) => new Service(t, await connectTo(t, server()));
const isAhead = async (path: string) =>
  ((await readMarker(new LocalFolder(path, []))) as Held).isAhead === true;

async function saveElsewhere(service: Service, a: string): Promise<void> {
  const other = await service.hold(service.node());
  writeFiles(other.path, { a });
  await other.stop();
}

for (const [theirs, copy] of [
  ['other', 'newer-1'],
  ['2', 'unsaved-1'],
] as const) {
  test.serial(`files that are ahead become ${copy} if the save has "${theirs}"`, async (t) => {
    const service = await newService(t);
    const { path, saver, crash } = await service.first({ a: '1' });
    writeFiles(path, { a: '2' });
    await saver.markAhead();
    await crash();
    await saveElsewhere(service, theirs);
    await service.hold(path);
    t.deepEqual(readCopies(path), { [copy]: { a: '2' } });
    t.deepEqual(await listNewerCopies(new LocalFolder(path, [])), copy === 'newer-1' ? [copy] : []);
    await saver.clearAhead();
    await t.throwsAsync(saver.markAhead(), undefined, 'a former term cannot mark the files');
    t.false(await isAhead(path));
  });
}

test.serial('the mark is set while a save hangs, and lasts until it is cleared', async (t) => {
  const service = await newService(t);
  const { path, stop } = await service.first({ a: '1' });
  await stop();
  const client = intercepted(service.client, 'write', async (call) => {
    await holder.saver.markAhead();
    writeFiles(path, { a: '1' });
    t.true(await holder.saver.hasChanges(), 'the save may commit');
    return call();
  });
  const holder: Awaited<ReturnType<Service['hold']>> = await service.hold(path, { client });
  writeFiles(path, { a: '1' });
  t.false(await holder.saver.hasChanges());
  writeFiles(path, { a: '2' });
  t.true(await holder.saver.hasChanges());
  await holder.save();
  await holder.crash();
  const again = await service.hold(path);
  t.true(await isAhead(path));
  await again.saver.clearAhead();
  t.false(await isAhead(path));
  await again.saver.markAhead();
  await again.stop();
  t.false(await isAhead(path));
});

test.serial('files whose declaration a save has overruled become an original', async (t) => {
  const service = await newService(t);
  const { path, stop } = await service.first({ a: 'january' });
  await stop();
  await saveElsewhere(service, 'february');
  writeFiles(path, { a: 'june' });
  await writeFirstMark(new LocalFolder(path, []), { name: service.name, mayBeEmpty: false });
  await overruleFirstMark(new LocalFolder(path, []));
  await service.hold(path);
  t.deepEqual(readCopies(path), { 'original-1': { a: 'june' } });
});

test('the longest marker fits its sector', async (t) => {
  const id = { token: Number.MAX_SAFE_INTEGER, number: Number.MAX_SAFE_INTEGER };
  const marker: Required<Held & Setting> = {
    ...id,
    name: 'n'.repeat(64),
    exclusions: 'e'.repeat(16),
    phase: 'held',
    clusterId: 'c'.repeat(64),
    firstToken: id.token,
    base: id,
    fingerprint: 'f'.repeat(32),
    contentId: 'f'.repeat(16),
    isAhead: true,
    wasDeclared: true,
    mountId: 'f'.repeat(12),
  };
  const folder = new LocalFolder(temporaryFolder(t), []);
  await writeMarker(folder, marker);
  t.deepEqual(await readMarker(folder), marker);
});
