// The playbooks of released versions recognize a unit's state by its messages. Today's units also report it in files,
// but those messages must keep their words.

import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import test from 'ava';
import { ROOT } from '../../deploy/build/places.ts';
import { Lan, SUBNET } from '../support/lan.ts';
import { ENTRY, eventually, temporaryFolder } from '../support/processes.ts';

/** The releases whose playbooks match these messages. Later ones read the files. */
const RELEASES = ['ba92ad20', '3d35284f'];

const patterns = (tasks: string, finder: RegExp): RegExp[] =>
  RELEASES.map((commit) => {
    const path = `${commit}:ansible/roles/bramble/tasks/${tasks}`;
    return new RegExp(
      finder.exec(execFileSync('git', ['show', path], { cwd: ROOT, encoding: 'utf8' }))![1]!,
      'm',
    );
  });

test('a holder, a standby and an unhealthy node report their state in a file, and in the released words', async (t) => {
  t.timeout(3 * 60_000);
  const lan = await Lan.open(t);
  for (const [node, check, file, content] of [
    ['pi1', 'true', 'state', 'holding\n'],
    ['pi2', 'true', 'state', 'standby\n'],
    ['pi3', 'false', 'unhealthy', 'exited with 1\n'],
  ] as const) {
    const folder = temporaryFolder(t);
    const unit = ['env', 'BRAMBLE_UNIT=unit', `RUNTIME_DIRECTORY=${folder}`, process.execPath, ENTRY];
    const daemon = lan.run(t, node, [...unit, 'vip', `${SUBNET}.53`, '--check', check]);
    const path = join(folder, file);
    await eventually(
      () => existsSync(path) && readFileSync(path, 'utf8') === content,
      `${node} reports ${content}`,
    );
    for (const pattern of patterns('vip.yml', /grep -E '(.*?)'/))
      t.regex(await daemon.errorLine(pattern), pattern);
  }
});

test('a failed copy is reported in a file, and in the released words', (t) => {
  const root = temporaryFolder(t);
  mkdirSync(join(root, 'bin'));
  writeFileSync(join(root, 'bin/bramble'), '#!/bin/sh\n[ $1 != backup ] || echo data >"$2"\n', {
    mode: 0o755,
  });
  writeFileSync(join(root, 'bin/sftp'), '#!/bin/sh\nexit 255\n', { mode: 0o755 });
  const config = { prefix: 'c-n1', servers: 's', data: root, folder: root, state: root, copy_to: 'me@nas:b' };
  writeFileSync(join(root, 'config'), JSON.stringify(config));
  const { stderr } = spawnSync(
    'python3',
    [join(ROOT, 'ansible/roles/bramble/files/backup.py'), join(root, 'config')],
    {
      env: { PATH: `${root}/bin:${process.env.PATH}` },
      encoding: 'utf8',
    },
  );
  for (const pattern of patterns('backup.yml', /if '(.*?)' in bramble_first_backup/))
    t.regex(stderr, pattern);
  t.deepEqual(
    ['local', 'local.failed', 'remote', 'remote.failed'].filter((name) => existsSync(join(root, name))),
    ['local', 'remote.failed'],
  );
});
