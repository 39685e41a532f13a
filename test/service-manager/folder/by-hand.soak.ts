// Whose files win, and which are kept, after a stop, a rescue, a time without bramble, and a purge.

import * as fs from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { findRescueFilesIn, hasSaveOnServer } from '#node-manager/backup/rescue-files.ts';
import type { Held } from '#service-manager/folder/decision.ts';
import {
  isEdited,
  markEdits,
  markIfDifferent,
  markLeft,
  markReturned,
} from '#service-manager/folder/edits.ts';
import { LocalFolder } from '#service-manager/folder/local-folder.ts';
import { readMarker, updateMarker } from '#service-manager/folder/markers.ts';
import { Removal } from '#service-manager/folder/removal.ts';
import { readHead } from '#service-manager/folder/replay.ts';
import { SaveLogs } from '#service-manager/folder/save-logs.ts';
import { Saver } from '#service-manager/folder/saver.ts';
import { lastSave } from '#service-manager/folder/sources.ts';
import { catchUp, takeOver } from '#service-manager/folder/takeover.ts';
import type { FolderStore } from '#service-manager/life-cycle/folder-store.ts';
import { markUnsavedBeforeRescue } from '#service-manager/life-cycle/overruled.ts';
import type { Site } from '#service-manager/life-cycle/resource.ts';
import { recordKey } from '#service-manager/records/life-cycles.ts';
import { type Files, readCopies, readFiles, Service, writeFiles } from '../../cli/folder/support.ts';
import { bramble, connectTo, freePort, sharedServer, startServer } from '../../support/processes.ts';

const server = sharedServer(test);
const newService = async (t: ExecutionContext) => new Service(t, await connectTo(t, server()));
const open = (path: string) => new LocalFolder(path, []);
const markerOf = async (path: string) => (await readMarker(open(path))) as Held & { name: string };
const NOWHERE = '/nonexistent';

async function saveElsewhere(service: Service, files: Files): Promise<void> {
  const other = await service.hold(service.node());
  writeFiles(other.path, files);
  await other.stop();
}

async function rescue(service: Service, path: string, { data = server().dataDir, backups = NOWHERE } = {}) {
  const files = await findRescueFilesIn(open(path), service.name, { data, backups }, ['pi1']);
  await files.install().finally(files.close);
  return files;
}

test.serial('a rescue without a folder learns from its server whether the service has a save', async (t) => {
  const service = await newService(t);
  const hasSave = (data = server().dataDir) => hasSaveOnServer(service.name, data);
  t.false(await hasSave());
  await (await service.first({ a: 'saved' })).stop();
  t.deepEqual([await hasSave(), await hasSave(NOWHERE)], [true, false]);
});

for (const hasUnsaved of [true, false])
  test.serial(
    `a node that never held rescues from its running server, and the last holder has ${hasUnsaved ? '' : 'no '}newer files`,
    async (t) => {
      const service = await newService(t);
      const { client, name } = service;
      const holder = await service.first({ a: 'saved' });
      if (hasUnsaved) writeFiles(holder.path, { a: 'unsaved' });
      await holder.crash();
      const store = {
        lastTerm: () => markerOf(holder.path),
        markIfDifferent: (id: string) => markIfDifferent(open(holder.path), id),
      } as unknown as FolderStore;
      const learn = () => markUnsavedBeforeRescue({ client, name } as Site, store);
      t.false(await learn());
      const path = service.node({ a: 'factory' });
      t.regex((await rescue(service, path)).description, /on the disk of this node’s server, made \S+ ago/);
      t.deepEqual(readFiles(path), { a: 'saved' });
      t.like(await markerOf(path), { token: 0, isAhead: true });
      writeFiles(path, { a: 'rescued' });
      t.is((await rescue(service, path)).origin, 'this-node');
      await (await service.hold(path, { claim: 'rescue' })).stop();
      t.deepEqual(await service.saved(), { a: 'rescued' });
      t.deepEqual(readCopies(path), { 'original-1': { a: 'factory' } });
      t.true(await learn());
      const request = {
        client,
        folder: open(holder.path),
        signal: new AbortController().signal,
        report() {},
      };
      await catchUp(request, (await readHead(client, name)).head!);
      t.deepEqual(readCopies(holder.path), hasUnsaved ? { 'newer-1': { a: 'unsaved' } } : {});
      await learn();
      t.falsy((await markerOf(holder.path)).isAhead);
    },
  );

test.serial(
  'the order of the saves chooses the files, and a later save is kept, also after a rebuild',
  async (t) => {
    const service = await newService(t);
    const { path, stop } = await service.first({ a: '1' });
    await stop();
    await saveElsewhere(service, { a: '2' });
    const backups = service.node({ 'z.backup': 'torn' });
    await server().run(['backup', join(backups, 'b.backup')]);
    await saveElsewhere(service, { a: '3' });
    fs.utimesSync(join(path, 'a'), 4e9, 4e9);
    const files = await rescue(service, path, { data: NOWHERE, backups });
    t.like(files, { origin: 'backup' });
    t.regex(files.warnings.join(), /cannot read .*z\.backup/);
    t.deepEqual(readFiles(path), { a: '2' });
    const current = service.node();
    t.is((await rescue(service, current, { backups })).origin, 'server');

    const dataDir = join(service.node(), 'data');
    await server().run(['backup', join(backups, 'a.backup')]);
    const listen = `127.0.0.1:${await freePort()}`;
    await bramble(t, ['restore', join(backups, 'a.backup'), '--data', dataDir, '--listen', listen]);
    const before = readFiles(dataDir);
    const fresh = service.node();
    await rescue(service, fresh, { data: dataDir });
    t.deepEqual([readFiles(fresh), readFiles(dataDir)], [{ a: '3' }, before]);
    service.client = await connectTo(t, await startServer(t, { dataDir, listen }));
    writeFiles(current, { a: '4' });
    await (await service.hold(current, { claim: 'rescue' })).stop();
    t.deepEqual([await service.saved(), readCopies(current)], [{ a: '4' }, {}]);
    await (await service.hold(path, { claim: 'rescue' })).stop();
    t.deepEqual([await service.saved(), readCopies(path)['newer-1']], [{ a: '2' }, { a: '4' }]);
    await service.hold(fresh);
    t.deepEqual(readCopies(fresh), { 'newer-1': { a: '3' } }, 'a rescue that has ended');
  },
);

test.serial(
  'a rescue takes neither files without a save nor those that a power cut has emptied',
  async (t) => {
    const service = await newService(t);
    await t.throwsAsync(rescue(service, service.node({ a: 'factory' })), {
      message: /do not descend from a save/,
    });
    const { path } = await service.first({ a: '1' });
    writeFiles(path, { a: '' });
    await updateMarker(open(path), { ...(await markerOf(path)), mountId: 'earlier' });
    await rescue(service, path);
    t.deepEqual([readFiles(path), readCopies(path)], [{ a: '1' }, { 'damaged-1': { a: '' } }]);
  },
);

test.serial('a rescue on the node of a stop keeps a replaced folder as newer', async (t) => {
  const service = await newService(t);
  await service.first({ a: '1' });
  await service.client.kv.put(
    recordKey(service.name, 'stop'),
    JSON.stringify({ node: 'pi1', token: 1, stoppedAt: 1 }),
  );
  const path = service.node({ a: 'unpacked' });
  await rescue(service, path);
  t.deepEqual([readFiles(path), readCopies(path)], [{ a: '1' }, { 'newer-1': { a: 'unpacked' } }]);
});

const EDITS: Record<string, (path: string, old: string) => void> = {
  'edited in place': () => {},
  'replaced without a marker': (path) => fs.rmSync(path, { recursive: true }),
  'replaced with an old marker': (path, old) => writeFiles(path, { '.bramble/state': old }),
};

for (const [title, edit] of Object.entries(EDITS))
  for (const isResumed of [true, false])
    test.serial(
      `a stopped service’s folder that is ${title} ${isResumed ? 'wins' : 'becomes newer'}`,
      async (t) => {
        const service = await newService(t);
        const { client, name } = service;
        const first = await service.first({ a: '1' });
        const old = fs.readFileSync(join(first.path, '.bramble/state'), 'utf8');
        await first.stop();
        const { path, lock, saver } = await service.hold(first.path);
        writeFiles(path, { a: '2' });
        await saver.saveStopped().then(() => saver.markSaved());
        await markEdits(open(path), name, lock.token);
        t.falsy((await markerOf(path)).isAhead);
        edit(path, old);
        writeFiles(path, { a: 'edit' });
        if (isResumed) {
          const takeover = await takeOver({
            client,
            lock,
            folder: open(path),
            signal: lock.signal,
            claim: 'stop',
            report() {},
          });
          const logs = new SaveLogs(client, lock, () => {});
          await new Saver({ ...takeover, logs, clock: client.clock, predecessor: saver }).saveStopped();
          t.deepEqual(await service.saved(), { a: 'edit' });
          return;
        }
        await lock.release();
        await saveElsewhere(service, { a: '3' });
        await markEdits(open(path), name, lock.token);
        await service.hold(path);
        t.deepEqual(readCopies(path), { 'newer-1': { a: 'edit' } });
      },
    );

for (const [steps, copy] of [
  ['stop leave edit enable', 'newer-1'],
  ['crash leave edit leave enable', 'newer-1'],
  ['stop edit elect', 'newer-1'],
  ['stop leave touch enable', 'unsaved-1'],
  ['stop edit leave enable', 'unsaved-1'],
  ['stop leave enable edit enable', 'unsaved-1'],
  ['edit crash elect', 'unsaved-1'],
  ['stop leave elect', 'previous-1'],
] as const)
  test.serial(`after ${steps}, losing files become ${copy}`, async (t) => {
    const service = await newService(t);
    const { path, stop, crash } = await service.first({ a: '1' });
    const actions: Record<string, () => unknown> = {
      stop,
      crash,
      edit: () => writeFiles(path, { a: 'alone' }),
      touch: () => fs.utimesSync(join(path, 'a'), 1, 1),
      leave: () => markLeft(open(path), service.name),
      enable: () => markReturned(open(path), true),
      elect: () => markReturned(open(path), false),
    };
    for (const step of steps.split(' ')) await actions[step]!();
    await saveElsewhere(service, { a: '2' });
    await service.hold(path);
    t.deepEqual(Object.keys(readCopies(path)), [copy]);
  });

for (const end of ['stop', 'crash'] as const)
  test.serial(`after a ${end}, a standby’s edit is noted until its next term`, async (t) => {
    const service = await newService(t);
    const holder = await service.first({ a: '1' });
    const folder = open(holder.path);
    await holder[end]();
    t.false(await isEdited(folder));
    writeFiles(holder.path, { a: 'edit' });
    t.deepEqual([await isEdited(folder), await isEdited(folder)], [true, true]);
    await (await service.hold(holder.path)).stop();
    t.false(await isEdited(folder));
  });

for (const role of ['holder', 'standby', 'stopped'])
  test.serial(
    `what a purge deletes on the ${role} node is not saved, even after a new installation`,
    async (t) => {
      const service = await newService(t);
      let isRemoved = false;
      const newRemoval = () =>
        new Removal({
          ownership: { files: [], main: null },
          readState: async () => (isRemoved ? 'removed' : 'present'),
        });
      const readSave = async () => (await lastSave(service.client, service.name)(null)).entries;
      const files = { db: 'precious', other: '1' };
      const { path, stop } = await service.first(files);
      await stop();
      const holder = role === 'holder' ? await service.hold(path, { removal: newRemoval() }) : null;
      isRemoved = true;
      fs.rmSync(join(path, 'db'));
      if (holder === null) await newRemoval().poll(open(path), readSave);
      else await t.throwsAsync(holder.save(), { message: /package was removed/ });
      await holder?.stop();
      isRemoved = false;
      writeFiles(path, { db: 'factory' });
      t.false(await isEdited(open(path)));
      const again = await service.hold(path, {
        removal: newRemoval(),
        claim: role === 'stopped' ? 'stop' : undefined,
      });
      t.deepEqual([readFiles(path), await service.saved()], [files, files]);
      t.deepEqual(readCopies(path), { 'newer-1': { db: 'factory', other: '1' } });
      fs.rmSync(join(path, 'db'));
      await again.save();
      t.deepEqual(await service.saved(), { other: '1' }, 'the service may still delete its files');
      isRemoved = true;
      writeFiles(path, { other: 'last' });
      await again.stop();
      t.deepEqual(
        await service.saved(),
        { other: 'last' },
        'a removal that deletes nothing has a final save',
      );
    },
  );

test.serial('a query of a standby’s SQLite database is no edit, but a write to its log is', async (t) => {
  const { path, stop } = await (await newService(t)).first({ 'app.db': 'rows' });
  await stop();
  writeFiles(path, { 'app.db-shm': 'index', 'app.db-wal': '' });
  t.false(await isEdited(open(path)));
  writeFiles(path, { 'app.db-wal': 'row' });
  t.true(await isEdited(open(path)));
});
