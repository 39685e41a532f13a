// A folder that follows its service, on disks that fill up or are unmounted. Needs root, for the mounts.

import { execFileSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import { LocalFolder } from '#service-manager/folder/local-folder.ts';
import { readHead } from '#service-manager/folder/replay.ts';
import { findLackOfRoom } from '#service-manager/folder/restore.ts';
import { deleteCopy } from '#service-manager/folder/retention.ts';
import { listCopies } from '#service-manager/folder/set-aside.ts';
import { READY_POLL_MS } from '#service-manager/life-cycle/timeouts.ts';
import { elect, exported, firstFolder, shows } from '../../cli/folder/commands.ts';
import { readCopies, readFiles, Service, writeFiles } from '../../cli/folder/support.ts';
import { connectTo, eventually, startServer, temporaryFolder } from '../../support/processes.ts';

function mount(t: ExecutionContext, size: string, folder = temporaryFolder(t)): string {
  execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${size}`, 'bramble-test', folder]);
  t.teardown(() => void spawnSync('umount', ['-l', folder]));
  return folder;
}

test.serial(
  'on a full cluster disk the service keeps running, and is saved again when there is room',
  async (t) => {
    const disk = mount(t, '24m');
    const server = await startServer(t, { dataDir: join(disk, 'data') });
    const folder = await firstFolder(t, server, 'a');
    const holder = elect(server, 'a', folder);
    await holder.line(/^has first$/);
    spawnSync('dd', ['if=/dev/zero', `of=${disk}/filler`, 'bs=4k']);
    await eventually(() => {
      writeFiles(folder, { data: randomBytes(300_000) });
      return holder.stderr.includes('is not being saved');
    }, 'a save fails');
    await shows(server, 'a', /not saved.*disk/);
    t.is(readFiles(await exported(t, server, 'a')).note, 'first\n');
    rmSync(join(disk, 'filler'));
    await shows(server, 'a', /"state":"ok"/);
    holder.kill('SIGTERM');
    t.is((await holder.ended).code, 0);
    t.deepEqual(readFiles(await exported(t, server, 'a')), readFiles(folder));
  },
);

test.serial(
  'a restore that does not fit touches no file and starts nothing, and a mount point can follow',
  async (t) => {
    const server = await startServer(t);
    const first = await firstFolder(t, server, 'b');
    writeFiles(first, { data: randomBytes(2e6) });
    await elect(server, 'b', first, [], 'true').ended;
    const small = mount(t, '1m');
    writeFiles(small, { note: 'mine' });
    const { head } = await readHead(await connectTo(t, server), 'b');
    const lack = () => findLackOfRoom(new LocalFolder(small, []), head!);
    t.is(await lack(), 'its disk lacks the 2 MiB that a restore needs');
    const { code, stdout, stderr } = await elect(server, 'b', small, [], 'echo started').ended;
    t.deepEqual([code, stdout.toString(), readFiles(small)], [1, '', { note: 'mine' }]);
    t.regex(stderr, /no space left/);
    execFileSync('mount', ['-o', 'remount,size=8m', small]);
    t.is(await lack(), null);
    t.is((await elect(server, 'b', small, [], 'true').ended).code, 0);
    t.deepEqual(
      [readFiles(small), readCopies(small)],
      [readFiles(first), { 'original-1': { note: 'mine' } }],
    );
  },
);

test.serial(
  'a holder whose own disk is full still saves, and an unmounted folder is not saved',
  async (t) => {
    const server = await startServer(t);
    const folder = await firstFolder(t, server, 'c', mount(t, '1m'));
    const holder = elect(server, 'c', folder, [], 'cd /; echo ready; exec sleep 600');
    await holder.line(/^ready$/);
    spawnSync('dd', ['if=/dev/zero', `of=${folder}/filler`, 'bs=4k']);
    const expected = readFiles(folder);
    const saved = async () => readFiles(await exported(t, server, 'c'));
    await eventually(async () => (await saved()).filler === expected.filler, 'the full disk is saved');
    execFileSync('umount', ['-l', folder]);
    await shows(server, 'c', /not saved.*unmounted/);
    t.deepEqual([await saved(), readdirSync(folder)], [expected, []]);
  },
);

test.serial('a restore does not move the files of a disk that is mounted inside the folder', async (t) => {
  const server = await startServer(t);
  await elect(server, 'd', await firstFolder(t, server, 'd'), [], 'true').ended;
  const folder = temporaryFolder(t);
  mkdirSync(join(folder, 'usb'));
  writeFiles(mount(t, '1m', join(folder, 'usb')), { photo: 'mine' });
  t.regex((await elect(server, 'd', folder, [], 'true').ended).stderr, /"usb" is another file system/);
  t.is((await elect(server, 'd', folder, ['--exclude', 'usb'], 'true').ended).code, 0);
  t.deepEqual(readFiles(folder), { note: 'first\n', 'usb/photo': 'mine' });
});

test.serial('a copy that is kept only for its age gives way to a restore', async (t) => {
  const server = await startServer(t);
  const first = await firstFolder(t, server, 'e');
  writeFiles(first, { data: randomBytes(2e6) });
  await elect(server, 'e', first, [], 'true').ended;
  const small = mount(t, '3m');
  writeFiles(join(small, '.bramble'), {
    'previous-1/a': randomBytes(2e6),
    'previous-2/a': '',
    'newer-1/a': '',
  });
  t.is((await elect(server, 'e', small, [], 'true').ended).code, 0);
  t.deepEqual(readCopies(small), { 'previous-2': { a: '' }, 'newer-1': { a: '' } });
});

test.serial('deleting a copy spares a folder that was bind-mounted into the service’s folder', async (t) => {
  const service = new Service(t, await connectTo(t, await startServer(t)));
  await (await service.first({ note: 'first' })).stop();
  const disk = mount(t, '4m');
  const [home, photos] = [join(disk, 'my home'), join(disk, 'photos')];
  writeFiles(photos, { only: 'copy' });
  mkdirSync(join(home, 'data/photos'), { recursive: true });
  execFileSync('mount', ['--bind', photos, join(home, 'data/photos')]);
  await service.hold(home);
  const folder = new LocalFolder(home, []);
  const [copy] = await listCopies(folder);
  await t.throwsAsync(deleteCopy(folder, copy!), { message: /is a mount point/ });
  t.deepEqual(readFiles(photos), { only: 'copy' });
});

test.serial('a restore needs no room for what the service has since deleted or cut off', async (t) => {
  const service = new Service(t, await connectTo(t, await startServer(t)));
  const log = randomBytes(2e6);
  const holder = await service.first({ download: randomBytes(2e6), log, empty: '' });
  rmSync(join(holder.path, 'download'));
  writeFiles(holder.path, { log: log.subarray(0, 10_000) });
  await holder.stop();
  const small = mount(t, '1m');
  await service.hold(small);
  t.deepEqual(readFiles(small), readFiles(holder.path));
});

test.serial('a move also works if its preparation fills the standby’s disk, or does not fit', async (t) => {
  const server = await startServer(t);
  const first = await firstFolder(t, server, 'tight');
  writeFiles(first, { data: Buffer.alloc(2e6, 1) });
  await elect(server, 'tight', first).line(/^has first$/);
  const client = await connectTo(t, server);
  const start = async (node: string) => {
    const folder = mount(t, '3m');
    const standby = elect(server, 'tight', folder, ['--client-name', node]);
    const isQueued = async () =>
      (await client.locks.list()).some(({ waiters }) => waiters.some((each) => each.client === node));
    await eventually(isQueued, `${node} stands by`);
    return { folder, standby };
  };
  const { folder, standby } = await start('pi2');
  await server.run(['prepare-move', 'tight']);
  // A standby checks its room at this interval, and nothing shows a check that passes.
  await sleep(READY_POLL_MS);
  t.like(await server.run(['move', 'tight', 'pi2']), { code: 0 });
  t.regex(standby.stderr, /planned move\.\nRestored/);
  // The chain now has a file that the last save lacks, and for which only a restore needs no room.
  execFileSync('mount', ['-o', 'remount,size=8m', folder]);
  const isSaved = async () => 'temporary' in readFiles(await exported(t, server, 'tight'));
  writeFiles(folder, { '.bramble/draft': Buffer.alloc(2e6, 2) });
  renameSync(join(folder, '.bramble/draft'), join(folder, 'temporary'));
  await eventually(isSaved, 'the file is saved');
  rmSync(join(folder, 'temporary'));
  const last = await start('pi3');
  const { code, stderr } = await server.run(['move', 'tight', 'pi3']);
  t.regex(stderr, /could not copy the folder in advance: .*no space left/);
  t.deepEqual([code, readFiles(last.folder)], [0, readFiles(folder)]);
});
