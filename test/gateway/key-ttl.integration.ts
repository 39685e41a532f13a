// TTLs over HTTP.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { jsonOf, startGateway } from '../support/gateways.ts';
import { sharedServer, temporaryFolder } from '../support/processes.ts';

const server = sharedServer(test);
const HOUR_MS = 3_600_000;

test('GET /v1/ttl and /v1/keys report the remaining TTL, within a token’s rights and prefixes', async (t) => {
  const file = join(temporaryFolder(t), 'tokens.json');
  const tokens = {
    reader: { token: 'a-token-for-the-reader', may: ['read'], prefixes: ['a/'] },
    writer: { token: 'a-token-for-the-writer', may: ['write'] },
  };
  writeFileSync(file, JSON.stringify(tokens), { mode: 0o600 });
  const { ask } = await startGateway(t, [server().address], {
    flags: ['--insecure', '--optional-tokens', file],
  });
  const as = (name: keyof typeof tokens) => ({ headers: { authorization: `Bearer ${tokens[name].token}` } });
  await ask('/kv/a/timed?ttl=1h', { method: 'PUT', body: 'v' });
  await ask('/kv/b', { method: 'PUT', body: 'v' });

  const { ttlMs } = await jsonOf<{ ttlMs: number }>(ask('/ttl/a/timed', as('reader')));
  t.true(ttlMs > HOUR_MS / 2 && ttlMs <= HOUR_MS);
  t.deepEqual(await jsonOf(ask('/ttl/b')), { key: 'b', ttlMs: null });
  const { keys } = await jsonOf<{ keys: { ttlMs?: number }[] }>(ask('/keys?limit=2'));
  t.deepEqual(
    keys.map((key) => typeof key.ttlMs),
    ['number', 'undefined'],
  );
  t.like(await jsonOf(ask('/ttl/a/')), { status: 404, reason: 'no-such-key' });
  t.is((await ask('/ttl/b', as('reader'))).status, 403);
  t.is((await ask('/ttl/a/timed', as('writer'))).status, 403);
});

test('POST /v1/writes: touch resets a TTL, needs ttlMs, and refuses a condition of null', async (t) => {
  const { ask } = await startGateway(t, [server().address]);
  const write = (touch: object) => ask('/writes', { method: 'POST', body: JSON.stringify([touch]) });
  const { revision } = await jsonOf(ask('/kv/touched', { method: 'PUT', body: 'v' }));
  t.deepEqual(await jsonOf(write({ touch: 'touched', ttlMs: HOUR_MS })), { results: [revision] });
  t.true((await jsonOf<{ ttlMs: number }>(ask('/ttl/touched'))).ttlMs > HOUR_MS / 2);
  t.is((await write({ touch: 'absent', ttlMs: 1 })).status, 404);
  for (const fields of [{}, { ttlMs: 1, ifRevision: null }, { ttlMs: 1, value: 'w' }])
    t.is((await write({ touch: 'touched', ...fields })).status, 400);
});

test('a lock with a TTL of a year is refused with the limit of a lock, like one with two hours', async (t) => {
  const { ask } = await startGateway(t, [server().address]);
  const refusal = async (ttl: string): Promise<unknown[]> => {
    const { status, reason } = await jsonOf(ask(`/locks/a?ttl=${ttl}`, { method: 'POST' }));
    return [status, reason];
  };
  t.deepEqual(await refusal(`${365 * 24 * HOUR_MS}ms`), [400, 'bad-ttl']);
  t.deepEqual(await refusal('2h'), [400, 'bad-ttl']);
});
