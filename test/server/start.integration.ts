// Server startup and shutdown: startup failures, their exit codes, and the files left in the data directory.

import { existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { bramble, sharedServer, startServer, temporaryFolder } from '../support/processes.ts';

const server = sharedServer(test);
const start = (listen: string, ...flags: readonly string[]): readonly string[] => [
  'server',
  '--insecure',
  '--listen',
  listen,
  ...flags,
];
const ANY_PORT = '127.0.0.1:0';

test('server: exits 1 if another server has its directory or port, and the other server keeps running', async (t) => {
  const sameFolder = await bramble(t, start(ANY_PORT, '--data', server().dataDir));
  t.is(sameFolder.code, 1, sameFolder.stderr);
  t.regex(sameFolder.stderr, /process \d+ has it open/);
  const folder = join(temporaryFolder(t), 'data');
  const samePort = await bramble(t, start(server().address, '--data', folder));
  t.is(samePort.code, 1, samePort.stderr);
  t.regex(samePort.stderr, /Cannot listen on .*EADDRINUSE/);
  t.is(readFileSync(join(server().dataDir, 'bramble.pid'), 'utf8'), `${server().pid}\n`);
  t.is((await server().run(['ping'])).code, 0);
});

test('server, restore: both exit 78 if the directory holds other files', async (t) => {
  const folder = temporaryFolder(t);
  writeFileSync(join(folder, 'thesis.tex'), '');
  const backup = join(temporaryFolder(t), 'copy');
  t.is((await server().run(['backup', backup])).code, 0);
  for (const words of [start(ANY_PORT), ['restore', backup]]) {
    const { code, stderr } = await bramble(t, [...words, '--data', folder]);
    t.is(code, 78, stderr);
    t.regex(stderr, /contains unrelated files \(thesis\.tex\); set --data to an empty directory/);
    t.deepEqual(readdirSync(folder), ['thesis.tex']);
  }
});

test('server: a clean stop removes the pid file, and another node or cluster exits 78 in that directory', async (t) => {
  const { dataDir, running } = await startServer(t);
  running.kill('SIGTERM');
  t.is((await running.ended).code, 0);
  t.false(existsSync(join(dataDir, 'bramble.pid')));
  const node = await bramble(t, start(ANY_PORT, '--data', dataDir, '--node', 'n2'));
  t.is(node.code, 78, node.stderr);
  t.regex(node.stderr, /belongs to server n1/);
  const cluster = await bramble(t, start(ANY_PORT, '--data', dataDir, '--cluster', 'other'));
  t.is(cluster.code, 78, cluster.stderr);
  t.regex(cluster.stderr, /belongs to cluster bramble/);
});

test('server: exits 0 if it is stopped while it waits for the other servers of a new cluster', async (t) => {
  const peers = ['--peers', 'n1=127.0.0.1:7700,n2=127.0.0.1:9'];
  const { dataDir, running } = await startServer(t, { flags: peers });
  running.kill('SIGTERM');
  t.is((await running.ended).code, 0);
  t.false(existsSync(join(dataDir, 'bramble.pid')));
});

test('server: serves even if it cannot write its pid file, as on a full disk', async (t) => {
  const dataDir = join(temporaryFolder(t), 'data');
  mkdirSync(dataDir);
  symlinkSync('/dev/full', join(dataDir, 'bramble.pid'));
  const { run, running } = await startServer(t, { dataDir });
  t.is((await run(['ping'])).code, 0);
  t.regex(running.stderr, /Cannot write .*bramble\.pid: ENOSPC/);
});
