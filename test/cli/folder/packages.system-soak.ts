// Purges and updates with a real dpkg, before, during and after a stop. Each test has its own packages and dpkg database.

import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { sharedServer, temporaryFolder } from '../../support/processes.ts';
import { exported, rowOf, shows } from './commands.ts';
import { readCopies, readFiles, writeFiles } from './support.ts';

const server = sharedServer(test);
const control = (name: string): string =>
  `Package: ${name}\nVersion: 1\nArchitecture: all\nMaintainer: m\nDescription: d\n`;
const PRECIOUS = { db: 'precious\n', session: '1\n' };
let services = 0;

/**
 * Runs `steps` beside a service that has the files PRECIOUS. As with PostgreSQL, the package `wrapper` has the program
 * that starts it, and `server` has the main process. The latter creates the file db, and its purge deletes that.
 */
async function play(t: ExecutionContext, steps: string, program = '/usr/games/wrapper') {
  const [name, work] = [`packages${++services}`, temporaryFolder(t)];
  const folder = join(work, 'data');
  writeFiles(folder, PRECIOUS);
  writeFiles(work, {
    'wrapper/DEBIAN/control': control('wrapper'),
    'wrapper/usr/games/wrapper': '#!/bin/sh\necho serving; exec /usr/games/sleep 600\n',
    'server/DEBIAN/control': control('server'),
    'server/DEBIAN/postinst': `#!/bin/sh\nmkdir -p ${folder}; [ -e ${folder}/db ] || echo factory >${folder}/db\n`,
    'server/DEBIAN/postrm': `#!/bin/sh\n[ "$1" != purge ] || rm -rf ${folder}/$DELETES\n`,
    run: `set -e; cd ${work}; node=$1 entry=$2; export DELETES=db
      for path in /usr/games /usr/local/bin /var/lib/dpkg; do mount -t tmpfs none $path; done
      bramble() { "$node" "$entry" "$@"; }
      dpkg() { command dpkg --log=dpkg.log "$@" >/dev/null; }
      soon() { for _ in $(seq 600); do "$@" && return; sleep 0.1; done; echo "never: $*" >&2; cat log >&2; exit 1; }
      launch() { "$node" "$entry" elect ${name} --folder data --save-interval 100ms -- ${program} >log 2>&1 & pid=$!; }
      quit() { kill $pid; wait $pid || true; }
      stop() { bramble failover stop ${name}; }
      start() { bramble failover start ${name}; }
      is_saved() { rm -rf copy; bramble folder export ${name} copy 2>/dev/null && grep -q "$1" copy/db; }
      purge() { dpkg --purge server; soon grep -qs hasDeleted data/.bramble/removed; }
      trap 'kill $pid 2>/dev/null || true' EXIT
      install -D /usr/bin/sleep server/usr/games/sleep; install wrapper/usr/games/wrapper /usr/local/bin
      chmod -R 755 wrapper server
      for package in wrapper server; do dpkg-deb --build $package >/dev/null; dpkg --install $package.deb; done
      bramble folder init ${name} data; launch
      soon grep -qs '"server"' data/.bramble/packages; soon is_saved precious
      ${steps}
      quit`,
  });
  const { code, stderr } = await server().script('bash', `unshare --mount bash ${work}/run "$0" "$1"`);
  t.is(code, 0, stderr);
  const saved = readFiles(await exported(t, server(), name));
  return { name, stderr, saved, copies: readCopies(folder) };
}

const REINSTALL = 'dpkg --install server.deb';
/** bramble checks the packages every second, and cannot tell a deletion before its next check from a purge. */
const UNTIL_NOTICED = 'sleep 2; soon test ! -e data/.bramble/removed';
const RESTART = 'quit; launch; soon grep -q serving log';

for (const [title, steps] of Object.entries({
  'before a stop': `purge; ${REINSTALL}; stop; start`,
  'during a stop': `stop; purge; ${REINSTALL}; start`,
  'during a stop, between two restarts of bramble': `stop; quit; launch; purge; quit; ${REINSTALL}; launch; start`,
  'after a stop': `stop; start; purge; ${REINSTALL}; ${RESTART}`,
}))
  test(`the save outlasts a purge and a new installation ${title}`, async (t) => {
    const { name, saved, copies } = await play(t, steps);
    t.deepEqual([saved, copies], [PRECIOUS, { 'newer-1': { ...PRECIOUS, db: 'factory\n' } }]);
    await shows(server(), name, /"newer files"/);
    t.regex((await rowOf(server(), name))?.remedy ?? '', /folder restore \S+ newer-1/);
  });

test('the save outlasts a purge that happens while bramble does not run, also in a replaced folder', async (t) => {
  const { saved } = await play(
    t,
    `stop; rm -r data/.bramble; start; soon grep -qs '"server"' data/.bramble/packages
    quit; dpkg --purge server; launch; wait $pid || true; ${REINSTALL}; launch; soon grep -q serving log`,
  );
  t.deepEqual(saved, PRECIOUS);
});

for (const [title, update] of Object.entries({
  'an upgrade': REINSTALL,
  'a removal and a new installation': `dpkg --remove server; sleep 3; ${REINSTALL}; ${UNTIL_NOTICED}`,
}))
  test(`a deletion after ${title} is saved, in a stop and outside one`, async (t) => {
    const { saved, copies } = await play(
      t,
      `stop; ${update}; rm data/session; echo 1 >data/other; start
      ${update}; rm data/other; echo later >data/db; soon is_saved later`,
    );
    t.deepEqual([saved, copies], [{ db: 'later\n' }, {}]);
  });

test('a program without a package keeps a deletion out of the saves only while it is missing', async (t) => {
  const [leave, comeBack] = ['mv /usr/local/bin/wrapper away', 'mv away /usr/local/bin/wrapper'];
  const { saved, copies } = await play(
    t,
    `${leave}; rm data/session; soon grep -q 'is not being saved' log; is_saved precious; test -e copy/session
    ${comeBack}; echo 1 >data/other; echo later >data/db; soon is_saved later
    stop; ${leave}; rm data/other; echo updated >data/db; sleep 3; ${comeBack}; start`,
    '/usr/local/bin/wrapper',
  );
  t.deepEqual([saved, copies], [{ db: 'updated\n' }, {}]);
});
