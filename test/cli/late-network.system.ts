// After a power cut, the router may give a node its address minutes after the units have started.

import process from 'node:process';
import test from 'ava';
import { Lan, SUBNET } from '../support/lan.ts';
import { answerOf } from '../support/nodes/answer.ts';
import { ENTRY, startServer, temporaryFolder } from '../support/processes.ts';

test('a node that --prefer names by an address which it gets later takes the leadership', async (t) => {
  t.timeout(3 * 60_000);
  const lan = await Lan.open(t);
  const address = `${SUBNET}.77`;
  const elect = [
    'elect',
    'job',
    '--prefer',
    address,
    '--prefer-after',
    '1s',
    '--',
    'sh',
    '-c',
    'echo leads; exec sleep 600',
  ];
  await lan.bramble(t, 'pi1', elect).line(/^leads/);
  const late = lan.bramble(t, 'pi2', elect);
  t.regex(await late.errorLine(/^Preferred node/), /this is/);
  lan.shell('pi2', `ip address add ${address}/24 dev eth0`);
  await late.line(/^leads/);
});

test('a server that cannot infer its name without an address exits so that systemd starts it again', async (t) => {
  const used = temporaryFolder(t);
  const first = await startServer(t, { dataDir: used, flags: ['--node', 'n2'] });
  first.running.kill('SIGTERM');
  await first.running.ended;
  for (const [peers, data] of [
    ['a=10.0.0.1,b=10.0.0.2', temporaryFolder(t)],
    ['n1=10.0.0.1,n2=10.0.0.2', used],
  ] as const) {
    const flags = ['--insecure', '--listen', '0.0.0.0:7700', '--peers', peers, '--data', data];
    const { code, stderr } = await answerOf('unshare', [
      '--net',
      process.execPath,
      ENTRY,
      'server',
      ...flags,
    ]);
    t.regex(stderr, /has no address yet/);
    t.is(code, 1);
  }
});

test('a server that no network could help exits with 78, also without an address', async (t) => {
  const used = temporaryFolder(t);
  const first = await startServer(t, { dataDir: used, flags: ['--node', 'n7'] });
  first.running.kill('SIGTERM');
  await first.running.ended;
  for (const [flags, data] of [
    ['--insecure --peers a=10.0.0.1:7701,b=10.0.0.2:7701', temporaryFolder(t)],
    ['--insecure --peers a=10.0.0.1,b=10.0.0.2 --join 10.0.0.3', temporaryFolder(t)],
    ['--peers a=10.0.0.1,b=10.0.0.2', temporaryFolder(t)],
    ['--insecure --peers n1=10.0.0.1,n2=10.0.0.2', used],
  ] as const) {
    const server = [ENTRY, 'server', '--listen', '0.0.0.0:7700', '--data', data, ...flags.split(' ')];
    const { code, stderr } = await answerOf('unshare', ['--net', process.execPath, ...server]);
    t.notRegex(stderr, /has no address yet/);
    t.is(code, 78, flags);
  }
});
