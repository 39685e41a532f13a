// The commands that depend on the operating system, on the imitation of macOS in test/support/mac.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import {
  bramble,
  ENTRY,
  startBramble,
  startProgram,
  startServer,
  temporaryFolder,
} from '../support/processes.ts';

const MAC = join(import.meta.dirname, '..', 'support', 'mac');
const ON_MAC = {
  NODE_OPTIONS: `--require "${MAC}/preload.cjs"`,
  PATH: `${MAC}/bin:${process.env.PATH}`,
  BRAMBLE_INSECURE: '1',
};

test('on macOS, each wrapper runs a script without #!, even if MAKEFLAGS names descriptors that are now Node’s', async (t) => {
  const server = await startServer(t);
  await server.run(['log', 'create', 'jobs']);
  await server.run(['append', 'jobs', 'one']);
  const script = join(temporaryFolder(t), 'job.sh');
  writeFileSync(script, 'echo "$1"', { mode: 0o755 });
  const environment = { ...ON_MAC, MAKEFLAGS: '--jobserver-auth=3,4' };
  for (const line of [
    'lock a',
    'elect b',
    'once c --every 1h',
    'consume jobs --name d --no-follow',
    'service register e 127.0.0.1:80',
  ]) {
    const { code, stdout, stderr } = await server.run([...line.split(' '), '--', script, 'ran'], {
      environment,
    });
    t.deepEqual([code, stdout.toString()], [0, 'ran\n'], `${line}: ${stderr}`);
  }
});

test('on macOS, CMD gets inherited files and pipes but none of Node’s, and dscacheutil resolves names', async (t) => {
  const { address } = await startServer(t);
  const script = `echo file >file
    "$@" lock a -- bash -c 'cat <&3; cat <&9; cat "$0"; ls /dev/fd/ | grep -xE "[12]?."' <(echo high) 3< <(echo low) 9<file`;
  const { stdout, stderr } = await startProgram(t, 'bash', ['-c', script, 'bash', process.execPath, ENTRY], {
    folder: temporaryFolder(t),
    environment: { ...ON_MAC, BRAMBLE_SERVERS: address.replace('127.0.0.1', 'pi1.test') },
  }).ended;
  // 4 is the directory that ls reads.
  t.regex(stdout.toString().replaceAll('\n', ' '), /^low file high 0 1 2 3 4 9 $/, stderr);
});

test('on macOS, a second server cannot open a data directory', async (t) => {
  const args = ['server', '--listen', '127.0.0.1:0', '--data', temporaryFolder(t)];
  await startBramble(t, args, { environment: ON_MAC }).line(/"listening"/);
  t.regex((await bramble(t, args, { environment: ON_MAC })).stderr, /has it open/);
});
