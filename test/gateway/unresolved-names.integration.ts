// A server's name that does not resolve counts as a server that is down, so that a program may boot before it.

import test from 'ava';
import { connect } from '#core/index.ts';
import { startGateway } from '../support/gateways.ts';

/** DNS allows 63 characters, so the lookup fails without a query. */
const NAME = 'x'.repeat(64);
const NAMED = new RegExp(`Cannot resolve \\\\?"${NAME}`);

test('connect returns a client, whose first request names the server', async (t) => {
  await using client = await connect({ servers: [NAME], insecure: true, timeoutMs: 300 });
  await t.throwsAsync(client.kv.get('key'), { name: 'UnreachableError', message: NAMED });
  await t.throwsAsync(connect({ servers: ['a:b'], insecure: true }), { name: 'UsageError' });
});

test('a gateway listens, and its requests name the server', async (t) => {
  const gateway = await startGateway(t, [NAME], { flags: ['--insecure', '--timeout', '300ms'] });
  const response = await gateway.ask('/kv/key');
  t.is(response.status, 503);
  t.regex(await response.text(), NAMED);
});
