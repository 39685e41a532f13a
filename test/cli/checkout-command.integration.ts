// Running the program in a checkout: the `bramble` command that npm ci puts into node_modules/.bin, and `npm run`.

import { copyFileSync, mkdirSync, readdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { ROOT } from '../../deploy/build/places.ts';
import { ENTRY, startProgram, startServer, temporaryFolder } from '../support/processes.ts';

test('the checkout’s command becomes the pinned Node whatever the PATH has, also through a link', async (t) => {
  const folder = temporaryFolder(t);
  const root = join(folder, 'my checkout');
  for (const name of ['.ci', 'bin', 'core', 'node_modules/.bin'])
    mkdirSync(join(root, name), { recursive: true });
  symlinkSync(process.execPath, join(root, 'node_modules/.bin/node'));
  for (const name of ['.ci/prepare.cjs', 'core/node-version.cjs'])
    copyFileSync(join(ROOT, name), join(root, name));
  const report = "[process.pid, process.env._, process.env['a.b'], ...process.argv]";
  writeFileSync(join(root, 'bin/bramble.cjs'), `console.log(JSON.stringify(${report}));`);
  t.is((await startProgram(t, process.execPath, [join(root, '.ci/prepare.cjs')]).ended).code, 0);

  const link = join(folder, 'brambled');
  symlinkSync(join(root, 'node_modules/.bin/bramble'), link);
  writeFileSync(join(folder, 'node'), '#!/bin/sh\nexit 20\n', { mode: 0o755 });
  const running = startProgram(t, link, ['a b', ''], {
    environment: { PATH: folder, _: 'nohup', 'a.b': 'c' },
  });
  t.like(await running.ended, { code: 0, stderr: '' });
  t.deepEqual(JSON.parse(running.stdout), [running.pid, 'nohup', 'c', process.execPath, link, 'a b', '']);
});

test('npm run -s bramble: paths and CMD begin in the folder where npm was called, and a signal reaches the program', async (t) => {
  const { environment, run } = await startServer(t);
  const npm = (folder: string, ...args: string[]) =>
    startProgram(t, 'npm', ['--prefix', ROOT, 'run', '-s', 'bramble', '--', ...args], {
      folder,
      environment,
    });
  const folder = realpathSync(temporaryFolder(t));
  t.is((await npm(folder, 'key', 'new', 'here.key').ended).code, 0);
  t.deepEqual(readdirSync(folder), ['here.key']);
  const { stdout } = await npm(folder, 'lock', 'a', '--', 'sh', '-c', 'pwd; echo "[$INIT_CWD]"').ended;
  t.is(stdout.toString(), `${folder}\n[]\n`);

  // Inside a workspace, npm runs that workspace's script.
  for (const inside of [join(ROOT, 'core/raft'), join(ROOT, 'agent/http')]) {
    const args = ['run', '-s', 'bramble', '--', 'lock', 'a', '--', 'pwd'];
    const ran = await startProgram(t, 'npm', args, { folder: inside, environment }).ended;
    t.is(ran.stdout.toString(), `${inside}\n`, ran.stderr);
  }

  const holder = npm(folder, 'lock', 'a');
  await holder.line(/^\d+$/);
  holder.kill('SIGINT');
  t.is((await holder.ended).code, 0);
  t.is((await run(['lock', 'a', '--try', '--', 'true'])).code, 0);
});

test('an INIT_CWD that is not a folder is ignored', async (t) => {
  const folder = temporaryFolder(t);
  const options = { folder, environment: { INIT_CWD: '/nowhere/at/all' } };
  t.is((await startProgram(t, process.execPath, [ENTRY, 'key', 'new', 'k'], options).ended).code, 0);
  t.deepEqual(readdirSync(folder), ['k']);
});
