// Which files `failover start` resumes with, and what it says of them. Root gives each node its own /etc/machine-id.

import { randomUUID } from 'node:crypto';
import { mkdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import test, { type ExecutionContext } from 'ava';
import { ENTRY, type Running, sharedServer, startProgram, temporaryFolder } from '../../support/processes.ts';
import { previousRelease } from '../../support/releases.ts';
import { exported, firstFolder, queued, shows } from '../folder/commands.ts';
import { readCopies, readFiles, writeFiles } from '../folder/support.ts';

const server = sharedServer(test);
const newId = (): string => randomUUID().replaceAll('-', '');
let services = 0;

/** A service that was stopped on pi1, with the file `note`. `entry` is the program of that node. */
async function stopped(t: ExecutionContext, entry = ENTRY) {
  const name = `resumed${++services}`;
  const folder = await firstFolder(t, server(), name, join(temporaryFolder(t), 'data'));
  const ownId = newId();
  const launch = ({ node = 'pi1', path = folder, id = ownId, entry = ENTRY } = {}): Running => {
    const ids = temporaryFolder(t);
    writeFiles(ids, { id });
    const flags = [
      '--client-name',
      node,
      '--folder',
      path,
      '--',
      'sh',
      '-c',
      'echo has $(cat "$0/note"); exec sleep 600',
      path,
    ];
    const bind = ['sh', '-c', 'mount --bind "$0" /etc/machine-id && exec "$@"', join(ids, 'id')];
    return startProgram(
      t,
      'unshare',
      ['--mount', ...bind, process.execPath, entry, 'elect', name, ...flags],
      {
        environment: server().environment,
      },
    );
  };
  const run = async (args: string[], entry = ENTRY): Promise<string> => {
    const { code, stderr } = await server().run(args, { entry });
    t.is(code, 0, stderr);
    return stderr;
  };
  const holder = launch({ entry });
  await holder.line(/^has first$/);
  await run(['failover', 'stop', name]);
  const quit = async (node = holder): Promise<void> => {
    node.kill('SIGTERM');
    await node.ended;
  };
  /** Follows the advice of `failover start`. */
  const follow = (said: string) =>
    run(['folder', 'restore', name, /folder restore \S+ (\S+)/.exec(said)?.[1] ?? '', '--folder', folder]);
  const start = () => run(['failover', 'start', name]);
  const saved = async () => readFiles(await exported(t, server(), name));
  return { name, folder, holder, launch, run, quit, follow, start, saved };
}

function replace(folder: string, files: Record<string, string>): void {
  rmSync(folder, { recursive: true });
  mkdirSync(folder);
  writeFiles(folder, files);
}

test('a new installation resumes with the save, and keeps its own files for good', async (t) => {
  const { folder, launch, quit, start, follow, saved } = await stopped(t);
  await quit();
  replace(folder, { note: 'factory\n' });
  const node = launch({ id: newId() });
  const said = await start();
  t.regex(said, /last save, because pi1 has been installed again.*original-1.*1 changed \("note"\)/s);
  await node.line(/^has first$/);
  t.deepEqual(readCopies(folder), { 'original-1': { note: 'factory\n' } });
  await follow(said);
  t.deepEqual(await saved(), { note: 'factory\n' });
});

test('edits win on a new installation that has the stop’s marker, and the start names them', async (t) => {
  const { folder, launch, quit, start, follow, saved } = await stopped(t);
  await quit();
  rmSync(join(folder, 'note'));
  writeFiles(folder, { a: '', b: '', c: '', d: '' });
  launch({ id: newId() });
  const said = await start();
  t.regex(said, /with the files in \S+ on pi1.*4 added \("a", "b", "c", …\), 1 deleted \("note"\)/);
  await follow(said);
  t.deepEqual(await saved(), { note: 'first\n' });
});

test('a deleted folder gets the save again, and an emptied one starts afresh', async (t) => {
  const { name, folder, run, start, saved } = await stopped(t);
  replace(folder, {});
  t.regex(await start(), /last save, because \S+ on pi1 had neither files nor .*To start afresh/s);
  await run(['failover', 'stop', name]);
  rmSync(join(folder, 'note'));
  t.regex(await start(), /1 deleted/);
  t.deepEqual(await saved(), {});
});

test('another --folder is named as the cause, until the folder has moved there with its marker', async (t) => {
  const { name, folder, launch, quit, start } = await stopped(t);
  await quit();
  const path = temporaryFolder(t);
  const node = launch({ path });
  const cause = /stopped on pi1 with its files in \S+, but --folder has since been changed/;
  await shows(server(), name, cause);
  t.regex((await server().run(['failover', 'start', name])).stderr, cause);
  writeFiles(folder, { note: 'edited\n' });
  renameSync(folder, path);
  t.true((await start()).includes(`the files in ${path} on pi1`));
  await node.line(/^has edited$/);
});

test('nodes and commands of the previous release share a stop with today’s', async (t) => {
  const { entry } = await previousRelease();
  const { name, folder, holder, launch, run, quit, start } = await stopped(t, entry);
  const standby = launch({ node: 'pi2', path: temporaryFolder(t), id: newId() });
  writeFiles(folder, { note: 'edited\n' });
  await start();
  await holder.line(/^has edited$/);

  await queued(server(), name);
  await run(['failover', 'stop', name]);
  await quit();
  writeFiles(folder, { note: 'upgraded\n' });
  const upgraded = launch();
  await run(['failover', 'start', name], entry);
  await upgraded.line(/^has upgraded$/);

  await queued(server(), name);
  await run(['failover', 'stop', name], entry);
  await quit(upgraded);
  writeFiles(folder, { note: 'rolled back\n' });
  const rolledBack = launch({ entry });
  await start();
  await rolledBack.line(/^has rolled back$/);
  await queued(server(), name);
  await run(['move', name, 'pi2']);
  await standby.line(/^has rolled back$/);
});
