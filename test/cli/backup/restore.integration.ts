// Restores of one backup share no state, yet none may accept a number that an earlier one issued.

import { join } from 'node:path';
import test from 'ava';
import { connect } from '#core/index.ts';
import { collect } from '../../support/collect.ts';
import {
  bramble,
  eventually,
  freePort,
  shared,
  startServer,
  type Teardown,
  temporaryFolder,
} from '../../support/processes.ts';

async function start(t: Teardown, options: Parameters<typeof startServer>[1] = {}) {
  const server = await startServer(t, options);
  const client = await connect({ servers: [server.address], insecure: true });
  t.teardown(() => Promise.race([client.close(), new Promise<void>((end) => setTimeout(end, 500))]));
  return { server, client };
}

const backupFile = shared(test, async (t) => {
  const { server, client } = await start(t);
  await client.logs.create('ledger', { guard: 'books' });
  await client.kv.put('colour', 'red');
  await client.kv.put('size', 'small');
  const file = join(temporaryFolder(t), 'backup');
  await server.run(['backup', file]);
  return file;
});

async function restore(t: Teardown, file: string, ...flags: string[]) {
  const dataDir = join(temporaryFolder(t), 'data');
  const listen = `127.0.0.1:${await freePort()}`;
  const ended = await bramble(t, [
    'restore',
    file,
    '--data',
    dataDir,
    '--listen',
    listen,
    '--json',
    ...flags,
  ]);
  if (ended.code !== 0) throw new Error(ended.stderr);
  const { floor } = JSON.parse(ended.stdout.toString()) as { floor: number };
  return { floor, ...(await start(t, { dataDir, listen })) };
}

test('bramble restore: tokens, revisions, cursors and ids of an earlier restore match nothing', async (t) => {
  const file = backupFile();
  const live = async (colour: string) => {
    const { client } = await restore(t, file);
    const lock = await client.lock('books', { ttlMs: 60_000 });
    const { revision } = await client.kv.put('colour', colour);
    await client.append('ledger', colour, { lock });
    await client.logs.create('later');
    const numbers = [
      ...[lock.token, revision],
      ...(await client.locks.list()).flatMap(({ grants }) => grants.map(({ session }) => session)),
      ...(await client.logs.list()).map(({ id }) => id),
      ...(await collect(client.kv.list())).map((entry) => entry.revision),
    ];
    const cursor = (await client.read('ledger')).records[0]?.cursor as string;
    return { client, token: lock.token, revision, numbers, cursor };
  };
  const old = await live('green');
  const { client, numbers } = await live('blue');
  t.true(Math.min(...numbers) > Math.max(...old.numbers));
  t.like(await t.throwsAsync(client.append('ledger', 'x', { token: { lock: 'books', token: old.token } })), {
    reason: 'token-not-current',
  });
  t.like(await t.throwsAsync(client.kv.put('colour', 'x', { ifRevision: old.revision })), {
    reason: 'revision-differs',
  });
  t.like(await t.throwsAsync(client.read('ledger', { from: old.cursor })), { reason: 'no-such-log' });
  const seen: [string, string | null][] = [];
  const watch = client.kv.watch('', { since: old.revision, keys: ['colour', 'size', 'lost'] });
  for await (const { key, value } of watch) if (seen.push([key, value]) === 3) break;
  t.deepEqual(seen, [
    ['lost', null],
    ['size', 'small'],
    ['colour', 'blue'],
  ]);
});

test('bramble restore --floor: a joining server and the command line have the exact numbers', async (t) => {
  const file = backupFile();
  const { floor, server, client } = await restore(t, file, '--floor', '8000000000000000');
  t.is(floor, 8e15);
  const joined = await start(t, { flags: ['--node', 'n2', '--join', server.address] });
  await client.members.add('n2', joined.server.address);
  const entries = JSON.stringify(await collect(client.kv.list()));
  const stale = () => collect(joined.client.kv.list('', { stale: true })).catch(() => null);
  await eventually(async () => JSON.stringify(await stale()) === entries, 'n2 has the same revisions');
  const output = async (...words: string[]) => (await server.run(words)).stdout.toString();
  t.regex(await output('lease', 'acquire', 'books', '--ttl', '1m'), / 8000000000000001\n$/);
  t.regex(await output('lock', 'list'), /\b8000000000000001\b/);
  t.regex(await output('kv', 'get', 'colour', '--json'), /"revision":8000000000000001\b/);
  t.is((await server.run(['append', 'ledger', 'x', '--lock', 'books', '--token', `${floor + 1}`])).code, 0);

  // The clock is behind this cluster's numbers, so it cannot supply the next floor.
  const later = join(temporaryFolder(t), 'backup');
  await server.run(['backup', later]);
  const again = ['restore', later, '--data', join(temporaryFolder(t), 'data')];
  const byClock = await bramble(t, again);
  t.is(byClock.code, 78);
  t.regex(byClock.stderr, /Set the clock, or pass --floor/);
  const sticky = await bramble(t, again, { environment: { BRAMBLE_FLOOR: '7000000000000000' } });
  t.is(sticky.code, 78);
  t.regex(sticky.stderr, /command line only/);
});
