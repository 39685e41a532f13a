// `folder history`, `folder export` and `folder restore` as processes.

import * as fs from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { eventually, sharedServer, temporaryFolder } from '../../support/processes.ts';
import { elect, exported, firstFolder, queued } from './commands.ts';
import { readCopies, readFiles, writeFiles } from './support.ts';

const server = sharedServer(test);
const folder = (...args: string[]) => server().run(['folder', ...args]);

test.serial('every listed version can be exported, and only the saves need the cluster', async (t) => {
  const [home, backups] = [await firstFolder(t, server(), 'a'), temporaryFolder(t)];
  await elect(server(), 'a', home, [], 'true').ended;
  const backup = join(backups, 'monday.backup');
  await server().run(['backup', backup]);
  writeFiles(backups, { 'cut.backup': fs.readFileSync(backup).subarray(0, -20) });
  await elect(server(), 'a', home, [], 'echo second >note').ended;
  writeFiles(home, { note: 'edited', '.bramble/unsaved-4/note': 'copy' });
  const { stdout, stderr } = await folder('history', 'a', '--folder', home, '--backup', backups, '--json');
  t.regex(stderr, /lacks cut\.backup: .*truncated/);
  const notes: Record<string, string | undefined> = {};
  for (const line of stdout.toString().trim().split('\n')) {
    const [{ version, bytes }, path] = [JSON.parse(line), temporaryFolder(t)];
    const offline = /^(last-save|save-)/.test(version) ? [] : ['--key-file', join(path, 'missing')];
    await folder('export', 'a', path, '--from', version, '--folder', home, ...offline);
    const { note } = readFiles(path);
    notes[version.replace(/^save-.*/, 'save')] = note;
    t.is(note?.length, bytes);
  }
  t.deepEqual(notes, {
    'last-save': 'second\n',
    save: 'first\n',
    'this-node': 'edited',
    'unsaved-4': 'copy',
    [backup]: 'first\n',
  });
});

test.serial('the files that a node had at first are not dated by its takeover', async (t) => {
  await elect(server(), 'e', await firstFolder(t, server(), 'e'), [], 'true').ended;
  const home = temporaryFolder(t);
  writeFiles(home, { note: 'as installed' });
  fs.utimesSync(join(home, 'note'), 1e9, 1e9);
  await elect(server(), 'e', home, [], 'true').ended;
  const { stdout } = await folder('history', 'e', '--folder', home, '--backup', temporaryFolder(t));
  t.regex(`${stdout}`, /^original-1 +2001-09-0/m);
});

test.serial('a node without copies or backups recovers deleted files with two commands', async (t) => {
  await elect(server(), 'd', await firstFolder(t, server(), 'd'), [], 'rm note; mkdir empty').ended;
  const home = ['--folder', temporaryFolder(t)];
  const { stdout } = await folder('history', 'd', ...home, '--backup', temporaryFolder(t), '--json');
  const rows = `${stdout}`
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  t.deepEqual([rows[0].files, rows.at(-1).files], [0, 1]);
  t.regex((await folder('restore', 'd', 'save-0123456789', ...home)).stderr, /is not among the saves/);
  t.is((await folder('restore', 'd', rows.at(-1).version, ...home)).code, 0);
  t.deepEqual(readFiles(await exported(t, server(), 'd')), { note: 'first\n' });
});

test.serial('a restore stops the holder, keeps its final save, and resolves a newer copy', async (t) => {
  const holder = elect(server(), 'b', await firstFolder(t, server(), 'b'));
  await holder.line(/^has first$/);
  const home = temporaryFolder(t);
  writeFiles(home, { '.bramble/newer-1/note': 'newer' });
  const standby = elect(server(), 'b', home);
  await queued(server(), 'b');
  for (const [version, message] of [
    ['previous-9', /no version, folder or backup/],
    [temporaryFolder(t), /has no files/],
  ] as const) {
    const { code, stderr } = await folder('restore', 'b', version, '--folder', home);
    t.is(code, 1);
    t.regex(stderr, message);
  }
  const { code, stderr } = await folder('restore', 'b', 'newer-1', '--folder', home);
  t.is(code, 0, stderr);
  await eventually(() => `${holder.stdout}${standby.stdout}`.includes('has newer'), 'the service runs again');
  t.deepEqual(readCopies(home), {
    'replaced-1': { note: 'first\n-stopped\n' },
    'original-1': { note: 'newer' },
  });
});

test.serial('a restore works although the holder cannot save its emptied folder', async (t) => {
  const home = await firstFolder(t, server(), 'c');
  const holder = elect(
    server(),
    'c',
    home,
    ['--ttl', '6s', '--grace', '1s'],
    'echo has $(cat note); exec sleep 600',
  );
  await holder.line(/^has first$/);
  const trash = temporaryFolder(t);
  fs.renameSync(home, join(trash, 'gone'));
  fs.mkdirSync(home);
  const { code, stderr } = await folder('restore', 'c', 'last-save', '--folder', home);
  t.is(code, 0, stderr);
  await eventually(() => /has first\n.*has first/s.test(`${holder.stdout}`), 'the service runs again');
  t.deepEqual(readFiles(await exported(t, server(), 'c')), { note: 'first\n' });
});
