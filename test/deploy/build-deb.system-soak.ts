// Checks the Debian package, which is built without dpkg-deb, against dpkg.

import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { packageFor } from '../support/build.ts';
import { temporaryFolder } from '../support/processes.ts';

test('buildPackage: dpkg unpacks the package, and dpkg-deb rebuilds it with the same entries', async (t) => {
  const folder = temporaryFolder(t);
  const run = (script: string): string =>
    execFileSync('sh', ['-ec', script], {
      cwd: folder,
      encoding: 'utf8',
      env: { ...process.env, TZ: 'UTC' },
    });
  const program = join(folder, 'program');
  writeFileSync(program, Buffer.alloc(100_001, 'program'));
  const path = await packageFor(folder, { program, version: '1.2.3' });
  t.is(run(`dpkg-deb --field ${path} Package Version`), 'Package: bramble\nVersion: 1.2.3\n');

  run(
    `dpkg-deb --raw-extract ${path} tree; SOURCE_DATE_EPOCH=0 dpkg-deb --root-owner-group --build tree rebuilt.deb`,
  );
  const entries = (deb: string, part: string): string =>
    run(`dpkg-deb --${part}-tarfile ${deb} | tar -tv | awk '{ $4 = $5 = ""; print }' | sort`);
  for (const part of ['ctrl', 'fsys']) t.is(entries(path, part), entries('rebuilt.deb', part));
  t.regex(entries(path, 'fsys'), /^-rwxr-xr-x root\/root 100001 +\.\/usr\/bin\/bramble$/m);

  mkdirSync(join(folder, 'root/var/lib/dpkg'), { recursive: true });
  // dpkg runs preinst inside that root, so it needs a shell.
  run(`cp --parents --dereference /bin/sh $(ldd /bin/sh | grep -o '/[^ ]*') root`);
  run(`dpkg --root="$PWD/root" --log=dpkg.log --unpack ${path}`);
  t.true(readFileSync(join(folder, 'root/usr/bin/bramble')).equals(readFileSync(program)));
  t.is(readlinkSync(join(folder, 'root/usr/bin/brambled')), 'bramble');

  const again = await packageFor(temporaryFolder(t), { program, version: '1.2.3' });
  t.true(readFileSync(again).equals(readFileSync(path)), 'the build is reproducible');
});
