// --check with `elect` and `service register`, against a real server.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { eventually, isRunning, startServer, temporaryFolder } from '../../support/processes.ts';

const COMMAND = ['--', 'sh', '-c', 'echo $$; exec sleep 600'];

function healthSwitch(t: ExecutionContext) {
  const path = join(temporaryFolder(t), 'healthy');
  return {
    flags: ['--check', `test -e '${path}'`, '--check-interval', '100ms', '--ttl', '30s'],
    set: (isHealthy: boolean) => (isHealthy ? writeFileSync(path, '') : rmSync(path)),
  };
}

test('only healthy nodes campaign or lead, and they return when they have recovered', async (t) => {
  const server = await startServer(t);
  const [a, b] = [healthSwitch(t), healthSwitch(t)];
  const expect = (leader: string, waiters: number) =>
    eventually(async () => {
      const lock = JSON.parse(String((await server.run(['lock', 'list', 'e', '--json'])).stdout) || 'null');
      return (lock?.grants[0]?.client ?? '') === leader && (lock?.waiters.length ?? 0) === waiters;
    }, `the leader is "${leader}", and ${waiters} wait`);
  const first = server.start(['elect', 'e', '--client-name', 'a', ...a.flags, ...COMMAND]);
  const second = server.start(['elect', 'e', '--client-name', 'b', '--value', 'b', ...b.flags]);
  t.is((await server.run(['elect', 'e', '--value', 'c', '--wait', '100ms', ...a.flags])).code, 1);
  a.set(true);
  const pid = Number(await first.line(/^\d+$/));
  for (const isHealthy of [true, false, true]) {
    b.set(isHealthy);
    await expect('a', Number(isHealthy));
  }
  a.set(false);
  await expect('b', 0);
  t.false(isRunning(pid));
  a.set(true);
  b.set(false);
  t.true(isRunning(Number(await first.line(new RegExp(`^(?!${pid}$)\\d+$`)))));
  a.set(false);
  await expect('', 0);
  second.kill('SIGTERM');
  t.is((await second.ended).code, 143);
  // The output ends only when the watcher has exited too.
  first.kill('SIGKILL');
  await first.ended;
});

test('a service is listed only while it is healthy, and its command keeps running', async (t) => {
  const server = await startServer(t);
  const health = healthSwitch(t);
  const service = server.start(['service', 'register', 'api', 'a:1', ...health.flags, ...COMMAND]);
  const pid = Number(await service.line(/^\d+$/));
  const isListed = async () => (await server.run(['service', 'list', 'api'])).stdout.length > 0;
  t.false(await isListed());
  for (const isHealthy of [true, false, true]) {
    health.set(isHealthy);
    await eventually(async () => (await isListed()) === isHealthy, 'the list follows the check');
  }
  t.true(isRunning(pid));
  service.kill('SIGTERM');
  t.is((await service.ended).code, 143);
  t.false(await isListed());
  t.is((await server.run(['service', 'register', 'bad name', 'a:1', ...health.flags, ...COMMAND])).code, 2);
});

test('elect shows its check in a unit, but not where cron would mail it', async (t) => {
  const server = await startServer(t);
  const args = ['elect', 'e', '--check', 'true password', '--', 'true'];
  t.like(await server.run(args), { code: 0, stderr: '' });
  const inUnit = await server.run(args, { environment: { BRAMBLE_UNIT: 'bramble-failover@e' } });
  t.regex(inUnit.stderr, /^Health check: true password$/m);
});
