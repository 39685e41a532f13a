// A history of several chains, with the real commands of this release and of the previous one.

import { rmSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { logName } from '#service-manager/folder/format.ts';
import { indexKey, readIndex } from '#service-manager/folder/history-index.ts';
import { connectTo, eventually, sharedServer, temporaryFolder } from '../../support/processes.ts';
import { previousRelease } from '../../support/releases.ts';
import { elect, exported, listVersions } from './commands.ts';
import { readFiles, Service, writeFiles } from './support.ts';

const server = sharedServer(test);
const folder = (...args: string[]) => server().run(['folder', ...args]);
const HOUR_MS = 3_600_000;

/** Its note was `good` two hours ago. It has a chain in each log before the current one. */
async function withHistory(t: ExecutionContext) {
  t.timeout(5 * 60_000);
  const service = new Service(t, await connectTo(t, server()));
  let ageMs = 2 * HOUR_MS;
  service.saverOptions = { wallClock: { now: () => Date.now() - ageMs } };
  const holder = await service.first({ note: 'good' });
  ageMs = 0;
  for (const chains of [1, 2]) {
    writeFiles(holder.path, { note: `bad${chains}`, large: Buffer.alloc(3e6 + chains * 2e6, chains) });
    await eventually(async () => {
      await holder.save();
      return (await readIndex(service.client, service.name)).chains.length === chains;
    }, 'a new chain has committed');
  }
  await holder.stop();
  return { service, name: service.name, client: service.client, home: holder.path };
}

const noteIn = async (t: ExecutionContext, name: string, ...flags: string[]) =>
  readFiles(await exported(t, server(), name, flags)).note;

test.serial('the history and the backups follow a rename, and a time names a save', async (t) => {
  const { name, client, home } = await withHistory(t);
  const backup = join(temporaryFolder(t), 'old.backup');
  await server().run(['backup', backup]);
  const flags = ['--all', '--folder', home, '--backup', backup];
  const before = await listVersions(server(), name, flags);
  t.like(await folder('rename', name, 'renamed', '--folder', home), { code: 0 });
  t.deepEqual(await listVersions(server(), 'renamed', flags), before);
  t.is(await client.kv.get(indexKey(name)), null);
  t.is(await noteIn(t, 'renamed', '--backup', backup), 'bad2');
  const { stderr } = await folder('restore', 'renamed', '20 minutes ago', '--folder', home);
  t.regex(stderr, new RegExp(`^Restored 1 file from ${before.at(-1)!.version} of `, 'm'));
  const table = `${(await folder('history', 'renamed', ...flags)).stdout}`;
  t.regex(table, /^last-save .* restored: large, note \(6\.7 MiB\)$/m);
  t.regex(table, /saves reach back to .*, 2h\w* ago/);
});

test.serial('a save that shortens or deletes a file shows as a change of that size', async (t) => {
  const service = new Service(t, await connectTo(t, server()));
  const holder = await service.first({ database: Buffer.alloc(409_600, 1), index: Buffer.alloc(8_192, 1) });
  truncateSync(join(holder.path, 'database'), 4_096);
  await holder.save();
  rmSync(join(holder.path, 'index'));
  await holder.save();
  const [deleted, shortened] = await listVersions(server(), service.name, ['--all']);
  t.like([deleted, shortened], [{ changedBytes: 8_192 }, { changedBytes: 405_504 }]);
});

test.serial('a restore of the files that the save already has shows as no change', async (t) => {
  const service = new Service(t, await connectTo(t, server()));
  const holder = await service.first({ note: 'good' });
  await holder.stop();
  t.like(await folder('restore', service.name, 'last-save', '--folder', holder.path), { code: 0 });
  t.regex(
    `${(await folder('history', service.name, '--all')).stdout}`,
    /^last-save .* restored: no change$/m,
  );
});

test.serial('a damaged chain hides no other, and a restore over it keeps them', async (t) => {
  const { service, name, client, home } = await withHistory(t);
  await client.logs.delete(logName(name, 0));
  const { version } = (await listVersions(server(), name, ['--all'])).at(-1)!;
  const { stderr } = await folder('restore', name, service.node({ 'app/note': 'wrong' }), '--folder', home);
  t.regex(stderr, /shares no name/);
  t.is(await noteIn(t, name, '--from', version), 'bad1');
});

test.serial('--history-size 0 drops the earlier chains', async (t) => {
  const { service, name, client, home } = await withHistory(t);
  const holder = elect(server(), name, home, ['--history-size', '0']);
  await eventually(async () => (await readIndex(client, name)).chains.length === 0, 'they are dropped');
  t.is((await service.saved()).note, 'bad2');
  holder.child.kill();
  await holder.ended;
});

test.serial('the previous release and this one restore each other’s saves', async (t) => {
  const [{ service, name, home }, { entry }] = [await withHistory(t), await previousRelease()];
  const path = service.node();
  const command = ['sh', '-c', 'echo has $(cat "$0/note"); exec sleep 600', path];
  const holder = server().start(
    ['elect', name, '--folder', path, '--save-interval', '100ms', '--', ...command],
    { entry },
  );
  await holder.line(/^has bad2$/);
  writeFiles(path, { note: 'one' });
  await eventually(async () => (await service.saved()).note === 'one', 'it has saved');
  t.is(await noteIn(t, name, '--from', '1h ago'), 'good');
  holder.child.kill();
  await holder.ended;
  await service.hold(home);
  t.is(readFiles(home).note, 'one');
});
