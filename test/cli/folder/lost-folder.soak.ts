// The holder's folder is moved away or replaced while its service runs. Each test follows the remedy in `status`.

import { mkdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { reportKey } from '#service-manager/records/folders.ts';
import { sharedServer, temporaryFolder } from '../../support/processes.ts';
import { elect, firstFolder, queued, rowOf, shows } from './commands.ts';
import { readCopies, writeFiles } from './support.ts';

const shared = sharedServer(test);
const SERVICE = 'echo "has" $(cat note); cd /; exec sleep 600';

const start = (name: string, folder: string, node: string, flags: string[] = []) =>
  elect(shared(), name, folder, ['--client-name', node, '--ttl', '6s', '--grace', '2s', ...flags], SERVICE);

async function withMovedFolder(t: ExecutionContext, name: string, flags: string[] = []) {
  const server = shared();
  const folder = await firstFolder(t, server, name, join(temporaryFolder(t), 'data'));
  const holder = start(name, folder, 'pi1', flags);
  await holder.line(/^has first$/);
  await shows(server, name, /folder saved/);
  const standby = start(name, temporaryFolder(t), 'pi2', flags);
  await queued(server, name);
  renameSync(folder, `${folder}.old`);
  await shows(server, name, /"not saved".*the folder is missing.*do not restart bramble on/);
  return { server, folder, holder, standby };
}

function replace(folder: string) {
  mkdirSync(folder);
  writeFiles(folder, { note: 'new\n' });
}

async function followRemedy(t: ExecutionContext, name: string, folder: string, version: string) {
  const command = (await rowOf(shared(), name))?.remedy?.split('\n').at(-1)?.trim();
  t.is(command, `sudo bramble folder restore ${name} last-save`);
  const { code, stderr } = await shared().run(['folder', 'restore', name, version, '--folder', folder]);
  t.is(code, 0, stderr);
}

test.serial('the saves resume when the folder is moved back', async (t) => {
  const { server, folder } = await withMovedFolder(t, 'back');
  t.regex(String((await server.run(['kv', 'get', reportKey('back')])).stdout), /"isLost":true/);
  renameSync(`${folder}.old`, folder);
  await shows(server, 'back', /"state":"ok"/);
  t.is((await rowOf(server, 'back'))?.remedy, undefined);
});

for (const [version, note] of [
  ['last-save', /^has first$/],
  ['this-node', /^has new$/],
] as const) {
  test.serial(`a restore of ${version} ends "not saved" after the folder was replaced`, async (t) => {
    const { server, folder, standby } = await withMovedFolder(t, version);
    replace(folder);
    await followRemedy(t, version, folder, version);
    await standby.line(note);
    await shows(server, version, /"state":"ok"/);
  });
}

test.serial('a restore ends the wait for a last holder that has returned without its folder', async (t) => {
  const flags = ['--holder-wait', '1h'];
  const { server, folder, holder, standby } = await withMovedFolder(t, 'wait', flags);
  replace(folder);
  holder.kill('SIGTERM');
  await holder.errorLine(/^Keeping the lock/);
  holder.kill('SIGTERM');
  await shows(
    server,
    'wait',
    /"waiting".*start the last holder before the wait ends, so that nothing is lost/,
  );
  const returned = start('wait', folder, 'pi1', flags);
  await shows(server, 'wait', /"waiting".*the folder on \S+ was then unmounted, emptied or replaced/);
  const { stdout } = await server.run(['kv', 'list', '_bramble/elections/wait@state@']);
  t.regex(String(stdout), /"awaitedNode":"pi1"/);
  await followRemedy(t, 'wait', folder, 'this-node');
  await Promise.any([returned, standby].map((node) => node.line(/^has new$/)));
  await shows(server, 'wait', /"state":"ok"/);
});

test.serial('the files of a replaced folder are kept if the service continues without them', async (t) => {
  const { server, folder, holder, standby } = await withMovedFolder(t, 'kept', ['--holder-wait', '0s']);
  replace(folder);
  holder.kill('SIGTERM');
  await holder.errorLine(/^Keeping the lock/);
  holder.kill('SIGTERM');
  await standby.line(/^has first$/);
  await shows(server, 'kept', /"newer files".*If the folder was replaced, this report may end/);
  const returned = start('kept', folder, 'pi1');
  await queued(server, 'kept');
  await shows(server, 'kept', /"state":"ok"/);
  standby.kill('SIGTERM');
  await returned.line(/^has first$/);
  t.deepEqual(readCopies(folder), { 'original-1': { note: 'new\n' } });
});
