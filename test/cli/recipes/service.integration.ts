// `bramble service` against a real server.

import test from 'ava';
import { eventually, isRunning, startServer } from '../../support/processes.ts';

test('an address is listed while its process lives, and CMD survives the loss of its lease', async (t) => {
  const server = await startServer(t);
  const list = async (...args: string[]) =>
    (await server.run(['service', 'list', ...args])).stdout.toString();
  const watcher = server.start(['service', 'watch', 'api']);
  await watcher.line(/^none$/);
  const plain = server.start(['service', 'register', 'api', 'a:1\r\n']);
  await plain.errorLine(/^Registered a:1/);
  const script = ['--', 'sh', '-c', 'echo $$; read line; exit 7'];
  const wrapped = server.start(['service', 'register', 'api', 'b:2', '--ttl', '2s', ...script], {
    keepStdin: true,
  });
  const pid = Number(await wrapped.line(/^\d+$/));
  await watcher.line(/^instances\ta:1\\u000d\\u000a\tb:2$/);
  t.is(await list('api'), 'a:1\\u000d\\u000a\nb:2\n');

  plain.kill('SIGTERM');
  t.is((await plain.ended).code, 0);
  const before = await list('--json');
  t.like(JSON.parse(before), { service: 'api', address: 'b:2' });
  await server.run(['lock', 'release', 'api.service', '--force']);
  await eventually(
    async () => ![before, ''].includes(await list('--json')),
    'the address is registered again',
  );
  t.true(isRunning(pid));

  wrapped.child.stdin?.end();
  t.is((await wrapped.ended).code, 7);
  t.is(await list(), '');
});
