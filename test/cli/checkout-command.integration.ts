// The `bramble` command that npm ci puts into a checkout's node_modules/.bin.

import { copyFileSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { ROOT } from '../../deploy/build/places.ts';
import { startProgram, temporaryFolder } from '../support/processes.ts';

test('the checkout’s command becomes the pinned Node whatever the PATH has, also through a link', async (t) => {
  const folder = temporaryFolder(t);
  const root = join(folder, 'my checkout');
  for (const name of ['.ci', 'bin', 'node_modules']) mkdirSync(join(root, name), { recursive: true });
  const pinned = `node_modules/node-${process.platform}-${process.arch}`;
  symlinkSync(join(ROOT, pinned), join(root, pinned));
  copyFileSync(join(ROOT, '.ci/link-node.cjs'), join(root, '.ci/link-node.cjs'));
  const report = "[process.pid, process.env._, process.env['a.b'], ...process.argv]";
  writeFileSync(join(root, 'bin/bramble.cjs'), `console.log(JSON.stringify(${report}));`);
  t.is((await startProgram(t, process.execPath, [join(root, '.ci/link-node.cjs')]).ended).code, 0);

  const link = join(folder, 'brambled');
  symlinkSync(join(root, 'node_modules/.bin/bramble'), link);
  writeFileSync(join(folder, 'node'), '#!/bin/sh\nexit 20\n', { mode: 0o755 });
  const running = startProgram(t, link, ['a b', ''], {
    environment: { PATH: folder, _: 'nohup', 'a.b': 'c' },
  });
  t.like(await running.ended, { code: 0, stderr: '' });
  t.deepEqual(JSON.parse(running.stdout), [running.pid, 'nohup', 'c', process.execPath, link, 'a b', '']);
});
