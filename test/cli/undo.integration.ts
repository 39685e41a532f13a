// The runbook's "I deleted the wrong keys": who did it, and how the keys come back.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { bramble, connectTo, jsonLines, startServer, temporaryFolder } from '../support/processes.ts';

test('kv history prints earlier values, and a line of its JSON can be imported', async (t) => {
  const server = await startServer(t);
  const client = await connectTo(t, server);
  await client.write([{ put: 'k', value: 'right' }, { put: 'k', value: 'wrong' }, { delete: 'k' }]);
  const complete = await server.run(['kv', 'history', 'k']);
  t.deepEqual([complete.stdout.toString(), complete.stderr], ['1\tright\n2\twrong\n3\n', '']);
  await server.script('sh', '"$0" "$1" kv history k --json | grep right | "$0" "$1" kv import');
  t.is((await client.kv.get('k'))?.value, 'right');
  for (let count = 0; count < 32; count++) await client.write(Array(128).fill({ add: 'noise' }));
  const compacted = await server.run(['kv', 'history', 'k']);
  t.is(compacted.stdout.toString(), '4\tright\n');
  t.regex(compacted.stderr, /may be incomplete.*revision 4\b.*--backup/);
  t.is((await server.run(['kv', 'history', 'absent'])).code, 1);
});

test('kv export --backup reads a backup without a server', async (t) => {
  const server = await startServer(t);
  const client = await connectTo(t, server);
  await client.logs.create('orders');
  await client.append('orders', 'a record');
  for (const key of ['app/b', 'app/a', 'other']) await client.kv.put(key, `two\nlines of ${key}`);
  await client.kv.put('app/ephemeral', '', { lock: await client.lock('l'), bound: true });
  await client.kv.put('app/ttl', '', { ttlMs: 3_600_000 });
  const file = join(temporaryFolder(t), 'backup');
  t.is((await server.run(['backup', file])).code, 0);
  const { code, stdout } = await bramble(t, ['kv', 'export', 'app/', '--backup', file]);
  t.is(code, 0);
  const [a, b, ...rest] = jsonLines<{ key: string; ttlMs?: number }>(stdout);
  t.deepEqual(
    [a, b],
    ['app/a', 'app/b'].map((key) => ({ key, value: `two\nlines of ${key}` })),
  );
  const withTtl = rest.map(({ key, ttlMs = 0 }) => [key, ttlMs > 3_000_000 && ttlMs <= 3_600_000]);
  t.deepEqual(withTtl, [['app/ttl', true]]);
});

test('the server logs who deleted a prefix, and one pipe brings it back from an intact backup', async (t) => {
  const server = await startServer(t);
  const client = await connectTo(t, server);
  await client.write(['app/a', 'app/b'].map((put) => ({ put, value: 'a secret' })));
  const file = join(temporaryFolder(t), 'backup');
  await server.run(['backup', file]);
  await server.run(['kv', 'delete', '--prefix', 'app/']);
  const line = JSON.parse(await server.running.errorLine(/"audit"/));
  t.like(line, { audit: 'delete-keys', prefix: 'app/', keys: 2 });
  t.regex(`${line.client} ${line.address}`, /@.* 127\.0\.0\.1:\d+$/);
  await server.script('sh', `"$0" "$1" kv export app/ --backup ${file} | "$0" "$1" kv import`);
  t.is((await client.kv.snapshot('app/')).entries.length, 2);

  writeFileSync(file, Buffer.from(readFileSync(file, 'latin1').replace('a secret', 'a sEcret'), 'latin1'));
  const damaged = await bramble(t, ['kv', 'export', '--backup', file]);
  t.deepEqual([damaged.code, damaged.stdout.length], [4, 0]);
  t.regex(damaged.stderr, /checksum/);
});

test('the server logs removals and cluster changes with the client’s name, but no put or refused attempt', async (t) => {
  const server = await startServer(t);
  const client = await connectTo(t, server, { name: 'operator' });
  await client.logs.create('orders');
  await client.write([
    { append: 'orders', data: 'a secret' },
    { put: 'k', value: 'a secret' },
    { delete: 'k' },
  ]);
  await t.throwsAsync(client.logs.delete('absent'));
  await t.throwsAsync(client.members.remove((await client.status()).leader as string));
  await client.logs.trim('orders', 1);
  await client.logs.keep('orders', { bytes: 1_000_000 });
  await client.logs.delete('orders', { idempotencyKey: 'once' });
  await (await connectTo(t, server, { name: 'holder' })).lock('files');
  await client.locks.forceRelease('files');
  await client.members.remove('gone');
  await client.members.raiseVersion();
  await server.running.errorLine(/"raise-version"/);
  const lines = jsonLines<{ audit?: string; client?: string }>(server.running.stderr).filter(
    ({ audit }) => audit,
  );
  t.deepEqual(
    lines.map(({ audit, client: name }) => `${audit} ${name}`),
    ['trim-log', 'keep-log', 'delete-log', 'force-release', 'member-remove', 'raise-version'].map(
      (type) => `${type} operator`,
    ),
  );
  t.notRegex(server.running.stderr, /a secret/);
});
