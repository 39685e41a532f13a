// A command that times out because the cluster cannot commit says so.

import test from 'ava';
import { connectTo, freePort, startServer } from '../support/processes.ts';

test('kv put: a timeout names the stall that the server reports, although another address is dead', async (t) => {
  const server = await startServer(t, { flags: ['--allow-fault-injection', '--node', 'n1'] });
  const client = await connectTo(t, server);
  await client.kv.put('key', 'before');
  const amounts = { delayMs: 60_000, jitterMs: 0, percent: 0, kilobitsPerSecond: 0 };
  await client.faults.add('stall', 60_000, { kind: 'slow-disk', peer: null, direction: 'both', ...amounts });
  const servers = `${server.address},127.0.0.1:${await freePort()}`;
  const ended = await server.run(['kv', 'put', 'key', 'after', '--timeout', '3s', '--servers', servers]);
  t.is(ended.code, 5, 'the session has not opened, so the write has no effect');
  t.regex(ended.stderr, /The servers report that writes have stalled for \d+ s; the disk of n1 has stalled/);
  await server.kill();
});
