// TTLs against the servers of earlier releases.

import test from 'ava';
import { jsonOf, startGateway } from '../support/gateways.ts';
import { bramble, connectTo, startServer } from '../support/processes.ts';
import { release } from '../support/releases.ts';

test('a server of 0.9.0 executes kv.touch and reports the TTL', async (t) => {
  const { entry } = await release('c07638f2');
  const { kv } = await connectTo(t, await startServer(t, { entry }));
  const { revision } = await kv.put('k', 'v', { ttlMs: 60_000 });
  t.deepEqual(await kv.touch('k', 3_600_000), { revision });
  t.true(((await kv.ttl('k')) ?? 0) > 60_000);
});

test('a server of 0.2.0 has no TTLs, and refuses kv.touch without effect', async (t) => {
  const { entry } = await release('f2b6ee89');
  const { kv } = await connectTo(t, await startServer(t, { entry }));
  const { revision } = await kv.put('k', 'v');
  // On a busy machine the client retransmits, and must then report the outcome as unknown.
  await t.throwsAsync(kv.touch('k', 1), { message: /upgrade all servers/ });
  t.is(await kv.ttl('k'), null);
  t.deepEqual((await kv.page()).entries, [{ key: 'k', value: 'v', revision }]);
  t.like(await t.throwsAsync(kv.ttl('absent')), { reason: 'no-such-key' });
});

test('a server of 0.10.0 does not know the TTL of an ephemeral key, so ttl warns, or fails with certain', async (t) => {
  const server = await startServer(t, { entry: (await release('ba92ad20')).entry });
  const warnings: string[] = [];
  const client = await connectTo(t, server, { logger: { log: (_, message) => void warnings.push(message) } });
  const lock = await client.lock('owner', { ttlMs: 60_000 });
  await client.kv.put('k', 'v', { lock, bound: true, ttlMs: 60_000 });
  t.deepEqual(await Promise.all(['k', 'k'].map(client.kv.ttl.bind(client.kv))), [null, null]);
  t.is(warnings.filter((message) => message.includes('may have a TTL')).length, 1);
  t.like(await t.throwsAsync(client.kv.ttl('k', { certain: true })), { reason: 'version-too-low' });

  const { environment } = server;
  const warned = await bramble(t, ['kv', 'ttl', 'k'], { environment });
  t.deepEqual([warned.code, String(warned.stdout)], [0, 'none\n']);
  t.regex(warned.stderr, /may have a TTL/);
  t.is((await bramble(t, ['kv', 'ttl', 'k', '--certain'], { environment })).code, 4);

  const gateway = await startGateway(t, [server.address]);
  t.like(await jsonOf(await gateway.ask('/ttl/k')), { ttlMs: null });
  t.like(await jsonOf(await gateway.ask('/ttl/k?certain=1')), { reason: 'version-too-low' });
});
