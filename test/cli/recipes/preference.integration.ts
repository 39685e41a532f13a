// `elect --prefer` against a real server. test/service-manager/vip/vip.system-soak.ts covers health checks and older candidates.

import test from 'ava';
import { eventually, isRunning, startServer } from '../../support/processes.ts';

test('leadership returns to the preferred node past other standbys, and the former leader stands by', async (t) => {
  const server = await startServer(t);
  // The longest name leaves no room for the claim's suffix.
  const name = 'e'.repeat(64);
  const start = (node: string, ...flags: string[]) =>
    server.start([
      'elect',
      name,
      '--client-name',
      node,
      '--prefer',
      'A.local',
      '--prefer-after',
      '200ms',
      '--ttl',
      '30s',
      ...flags,
    ]);
  const expect = (leader: string, waiters: number) =>
    eventually(async () => {
      const lock = JSON.parse(String((await server.run(['lock', 'list', name, '--json'])).stdout) || 'null');
      return lock?.grants[0]?.client === leader && lock.waiters.length === waiters;
    }, `${leader} leads, and ${waiters} wait`);
  const command = ['--', 'sh', '-c', 'echo $$; exec sleep 600'];
  const former = start('b', ...command);
  const pid = Number(await former.line(/^\d+$/));
  const standby = start('c', '--value', 'c');
  await expect('b', 1);
  const preferred = start('a', '--value', 'a');
  await expect('a', 2);
  t.false(isRunning(pid));
  t.is(standby.stdout, '');
  t.regex(former.stderr, /^Preferred node: A.local \(this is b\)\nHanding over/);
  preferred.kill('SIGTERM');
  await expect('c', 1);
  start('a', ...command);
  await expect('a', 2);
});

test('a leader without the option keeps its place, and --wait still ends the preferred node’s campaign', async (t) => {
  const server = await startServer(t);
  const leader = server.start(['elect', 'e', '--value', 'b', '--ttl', '30s']);
  await leader.line(/^\d+$/);
  const flags = ['--client-name', 'a', '--prefer', 'a', '--prefer-after', '0s', '--wait', '2s'];
  t.is((await server.run(['elect', 'e', '--value', 'a', ...flags])).code, 1);
  t.is(leader.stderr, '');
});
