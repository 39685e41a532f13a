// `bramble/testing`. test/deploy/application.soak.ts runs it from the package, under three test runners.

import test from 'ava';
import { connect, UnreachableError, UsageError } from '#core/index.ts';
import { startServer } from '#core/testing/index.ts';
import { bramble } from '../support/processes.ts';

test('the options, the variables and the gateway all reach the server, until an outage', async (t) => {
  await using server = await startServer({ gateway: true });
  await using own = await connect(server.options);
  await own.kv.put('a', '1');
  const environment = { BRAMBLE_KEY_FILE: '/nonexistent', ...server.env };
  t.is(String((await bramble(t, ['kv', 'get', 'a'], { environment })).stdout), '1\n');
  t.is(await (await fetch(`${server.gateway}/v1/kv/a`)).text(), '1');
  const client = await server.connect({ timeoutMs: 200 });
  await server.disconnect();
  await t.throwsAsync(client.kv.get('a'), { instanceOf: UnreachableError });
  await server.reconnect();
  t.like(await own.kv.get('a'), { value: '1' });
});

test('concurrent requests get their own responses, and misuse has a message', async (t) => {
  await t.throwsAsync(startServer({ port: 1 } as never), { instanceOf: UsageError, message: /"port"/ });
  const server = await startServer();
  await (await server.connect()).lock('held', { ttlMs: 60_000 });
  t.like(await Promise.allSettled([server.revokeLock('free'), server.revokeLock('held')]), [
    { status: 'rejected' },
    { status: 'fulfilled' },
  ]);
  await t.throwsAsync(server.revokeLock(undefined as never), { instanceOf: UsageError });
  await Promise.all([server.stop(), server.stop()]);
  await t.throwsAsync(server.disconnect(), { message: /the test server is stopped/ });
  await t.throwsAsync(server.connect(), { message: /the test server is stopped/ });
});
