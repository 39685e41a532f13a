// What an owner does to a folder without telling bramble, with real processes and a real dpkg.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { sharedServer, temporaryFolder } from '../../support/processes.ts';
import { elect, exported, firstFolder, queued, shows } from './commands.ts';
import { readFiles, writeFiles } from './support.ts';

const server = sharedServer(test);

test('an edit on a standby is a note, and one after its elect has ended is kept as newer', async (t) => {
  const [own, other] = [await firstFolder(t, server(), 'a'), temporaryFolder(t)];
  const start = () => elect(server(), 'a', own, ['--client-name', 'pi1']);
  const first = start();
  await first.line(/^has first$/);
  elect(server(), 'a', other, ['--client-name', 'pi2']);
  await queued(server(), 'a');
  await server().run(['move', 'a']);
  writeFiles(own, { note: 'edit' });
  await shows(server(), 'a', /"state":"ok".*files on pi1 were edited.*folder restore a this-node/);
  first.kill('SIGTERM');
  await first.ended;
  writeFiles(own, { note: 'alone' });
  writeFiles(other, { note: 'later' });
  start();
  await shows(server(), 'a', /"newer files".*newer-1 on pi1/);
  t.is(readFileSync(join(own, '.bramble/newer-1/note'), 'utf8'), 'alone');
});

for (const script of ['prerm', 'postrm'])
  test(`what a package’s ${script} deletes does not become the save`, async (t) => {
    const [folder, work] = [await firstFolder(t, server(), script), temporaryFolder(t)];
    writeFiles(work, {
      'notes/DEBIAN/control':
        'Package: notes\nVersion: 1\nArchitecture: all\nMaintainer: m\nDescription: d\n',
      [`notes/DEBIAN/${script}`]: `#!/bin/sh\nrm -f ${folder}/note\nuntil grep -q 'package was removed' ${work}/log; do sleep 0.2; done\n`,
      'notes/usr/games/notes': '#!/bin/sh\necho serving; exec sleep 600\n',
      run: `set -e; cd ${work}
        mount -t tmpfs none /usr/games; mount -t tmpfs none /var/lib/dpkg
        chmod -R 755 notes; dpkg-deb --build notes; dpkg --log=dpkg.log --install notes.deb
        "$1" "$2" elect ${script} --folder ${folder} --save-interval 100ms -- /usr/games/notes >log 2>&1 &
        until grep -qs serving log; do sleep 0.2; done
        dpkg --log=dpkg.log --purge notes
        kill $!; wait; cat log`,
    });
    const { stdout, stderr } = await server().script('bash', `unshare --mount bash ${work}/run "$0" "$1"`);
    t.regex(`${stdout}${stderr}`, /so the last save stays as it is/);
    t.deepEqual(readFiles(await exported(t, server(), script)), { note: 'first\n' });
  });
