// The nightly backup on exFAT, with which most USB sticks are sold. It has neither links nor owners.

import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import test from 'ava';
import { bramble, ENTRY, startProgram, startServer, temporaryFolder } from '../support/processes.ts';

/** Runs in its own namespaces, so that neither the mount nor its daemon outlives the test. */
const ON_STICK = `mount.exfat-fuse "$DEVICE" stick >/dev/null 2>&1
mkdir stick/bramble
! ln -s target stick/link 2>/dev/null || exit 9
bramble auto-backup run backup.json >/dev/null
bramble auto-backup run backup.json
ls -A stick/bramble
cp stick/bramble/*.backup copy.backup
umount stick`;

test('an automatic backup: stores and verifies a backup on exFAT, and applies the retention there', async (t) => {
  const root = temporaryFolder(t);
  const at = (name: string): string => join(root, name);
  for (const name of ['bin', 'state', 'stick']) mkdirSync(at(name));
  writeFileSync(at('bin/bramble'), `#!/bin/sh\nexec '${process.execPath}' '${ENTRY}' "$@"\n`, {
    mode: 0o755,
  });
  const server = await startServer(t, { dataDir: at('data'), secure: true });
  t.like(await server.run(['kv', 'put', 'greeting', 'hello']), { code: 0 });
  const folders = { data: at('data'), state: at('state'), folder: at('stick/bramble') };
  const config = { prefix: 'c-n1', servers: server.address, key_file: at('data.key'), keep: 1, ...folders };
  writeFileSync(at('backup.json'), JSON.stringify(config));
  const format = 'truncate --size 200M image && mkfs.exfat image >&2 && losetup --find --show image';
  const device = execFileSync('sh', ['-c', format], { cwd: root, encoding: 'utf8', stdio: 'pipe' }).trim();
  t.teardown(() => void execFileSync('losetup', ['--detach', device]));

  const environment = {
    PATH: `${at('bin')}:${process.env.PATH}`,
    DEVICE: device,
  };
  const unshare = ['--mount', '--pid', '--fork', '--mount-proc', '--kill-child', 'sh', '-ec', ON_STICK];
  const { code, stdout, stderr } = await startProgram(t, 'unshare', unshare, { folder: root, environment })
    .ended;
  t.is(code, 0, stderr);
  t.regex(String(stdout), /^Stored and verified \S+\/(c-n1-\w+\.backup)\n\1\n$/);
  t.deepEqual(readdirSync(at('state')).sort(), ['bramble-backup.prom', 'kinds.json', 'local']);
  t.like(await bramble(t, ['restore', at('copy.backup'), '--data', at('restored')]), { code: 0 });
});
