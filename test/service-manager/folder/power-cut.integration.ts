// Which files win after a power cut. A changed marker stands for the boot here; power-cut.system-soak.ts has real cuts.

import { rmSync, truncateSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { Held, Setting } from '#service-manager/folder/decision.ts';
import { FOLDER_BYTES_MAX } from '#service-manager/folder/format.ts';
import { LocalFolder } from '#service-manager/folder/local-folder.ts';
import { readMarker, writeMarker } from '#service-manager/folder/markers.ts';
import { recordStop } from '#service-manager/folder/power-cut.ts';
import { listSalvagedFiles } from '#service-manager/folder/salvage.ts';
import { listNewerCopies } from '#service-manager/folder/set-aside.ts';
import { type Files, readCopies, readFiles, Service, writeFiles } from '../../cli/folder/support.ts';
import { connectTo, sharedServer } from '../../support/processes.ts';

const server = sharedServer(test);
const SAVED = { 'data/devices': 'good', note: '1' };
const LOCAL = { 'data/devices': '', note: '2' };

/** A holder that has saved `saved`, and now has `local`. */
async function holding(t: ExecutionContext, saved: Files = SAVED, local: Files = LOCAL) {
  const service = new Service(t, await connectTo(t, server()));
  const holder = await service.first(saved);
  const folder = new LocalFolder(holder.path, []);
  writeFiles(holder.path, local);
  const boot = async (changes: Partial<Held> = { mountId: 'earlier' }): Promise<void> => {
    await holder.crash();
    await writeMarker(folder, { ...((await readMarker(folder)) as Held & Setting), ...changes });
  };
  return { ...holder, service, folder, boot };
}

for (const [release, mountId] of [
  ['this', 'earlier'],
  ['an earlier', undefined],
])
  test.serial(
    `the save beats files of which one is empty, with the marker of ${release} release`,
    async (t) => {
      const { service, path, folder, boot } = await holding(t);
      await boot({ mountId });
      const { messages, stop } = await service.hold(path);
      await stop();
      t.deepEqual([readFiles(path), await service.saved()], [SAVED, SAVED]);
      t.deepEqual(readCopies(path), { 'damaged-1': LOCAL });
      t.deepEqual(await listNewerCopies(folder), ['damaged-1']);
      t.regex(messages.join(), /left "data\/devices" in .* empty/);
    },
  );

test.serial('the save also wins after another holder that has changed nothing', async (t) => {
  const { service, path, boot } = await holding(t);
  await boot();
  await (await service.hold(service.node())).stop();
  await service.hold(path);
  t.deepEqual(readFiles(path), SAVED);
});

test.serial(
  'files that are newer than a crash may lose stay, beside the saved content of the empty ones',
  async (t) => {
    const { service, path, folder, saver, boot } = await holding(t);
    await saver.markAhead();
    await boot();
    await service.hold(path);
    t.deepEqual([readFiles(path), await service.saved()], [LOCAL, LOCAL]);
    t.deepEqual(readCopies(path), { 'salvaged-1': { 'data/devices': 'good' } });
    t.deepEqual(await listSalvagedFiles(folder), ['.bramble/salvaged-1/data/devices']);
    rmSync(join(path, '.bramble/salvaged-1/data/devices'));
    t.deepEqual(await listSalvagedFiles(folder), []);
  },
);

test.serial('files above the size limit stay too', async (t) => {
  const { service, path, boot } = await holding(t);
  truncateSync(join(path, 'note'), FOLDER_BYTES_MAX + 1);
  await boot();
  await t.throwsAsync(service.hold(path), { name: 'LimitError' }, 'only the save fails');
  t.deepEqual(readCopies(path), { 'salvaged-1': { 'data/devices': 'good' } });
});

test.serial(
  'a file that the service has emptied stays so after a crash of bramble, or a clean shutdown',
  async (t) => {
    const killed = await holding(t);
    await killed.crash();
    const unsaved = await holding(t);
    await unsaved.saver.markAhead();
    await recordStop(unsaved.folder);
    await unsaved.boot();
    const edited = await holding(t, SAVED, {});
    await edited.stop();
    writeFiles(edited.path, LOCAL);
    await edited.boot();
    for (const { service, path } of [killed, unsaved, edited]) {
      await service.hold(path);
      t.deepEqual([readFiles(path), readCopies(path)], [LOCAL, {}]);
    }
  },
);

test.serial(
  'journals, logs, and lock and pid files may be empty, unlike files with similar names',
  async (t) => {
    const transient =
      'db-wal db-shm db-journal a.log a.log.1 log.txt error_log logs/a LOCK a.lock a.pid'.split(' ');
    const data = 'catalog clock lock.json log.db rapid travel-journal'.split(' ');
    const filled = (names: string[], text: string) => Object.fromEntries(names.map((name) => [name, text]));
    const saved = { ...filled([...transient, ...data, 'db'], 'x'), blank: '' };
    const healthy = await holding(t, saved, filled([...transient, 'new'], ''));
    await healthy.boot();
    await healthy.service.hold(healthy.path);
    t.deepEqual(readCopies(healthy.path), {});
    const { service, path, boot } = await holding(t, saved, filled([...transient, ...data], ''));
    await boot({ mountId: 'earlier', isAhead: true });
    await service.hold(path);
    t.deepEqual(readCopies(path), { 'salvaged-1': filled(data, 'x') });
  },
);

test.serial('a difference with equal size and time is only logged', async (t) => {
  const { service, path, save, boot } = await holding(t, { db: 'old' }, {});
  utimesSync(join(path, 'db'), 1_000, 1_000);
  await save();
  writeFiles(path, { db: 'new' });
  utimesSync(join(path, 'db'), 1_000, 1_000);
  await boot();
  t.regex((await service.hold(path)).messages.join(), /"db" differs from the last save/);
  t.deepEqual([readFiles(path), readCopies(path)], [{ db: 'new' }, {}]);
});
