// Fenced log maintenance and kept lifetimes through the commands and the gateway.

import test from 'ava';
import { startGateway } from '../support/gateways.ts';
import { bramble, connectTo, ENTRY, type RunOptions, shared, startServer } from '../support/processes.ts';

const site = shared(test, async (scope) => {
  const server = await startServer(scope);
  const client = await connectTo(scope, server);
  const gateway = await startGateway(scope, [server.address]);
  const former = await client.lock('books');
  await former.release();
  const lock = await client.lock('books', { ttlMs: 600_000 });
  const run = (args: readonly string[], options: RunOptions = {}) =>
    bramble(scope, args, {
      ...options,
      environment: { BRAMBLE_SERVERS: server.address, BRAMBLE_INSECURE: '1', ...options.environment },
    });
  return { client, gateway, lock, stale: former.token, run };
});

test.serial('a former holder’s commands and requests leave a log intact', async (t) => {
  const log = 'ledger';
  const { client, gateway, lock, stale, run } = site();
  await client.logs.create(log, { guard: 'books' });
  for (const record of ['one', 'two', 'three']) await client.append(log, record, { lock });
  const find = async () => (await client.logs.list()).find(({ name }) => name === log);
  const before = await find();
  const environment = { BRAMBLE_LOCK: 'books', BRAMBLE_TOKEN: `${stale}` };
  const commands = [
    ['trim', log, '--before', '1'],
    ['keep', log, '--keep-size', '1'],
    ['delete', log],
  ];
  for (const { code, stderr } of await Promise.all(
    commands.map((args) => run(['log', ...args], { environment })),
  )) {
    t.is(code, 4);
    t.regex(stderr, /\[token-not-current\]/);
  }
  const send = async (method: string, path: string, token: number) =>
    (await gateway.ask(`/logs/${path}`, { method, headers: { 'bramble-token': `books:${token}` } })).status;
  const requests = [
    ['DELETE', `${log}?before=2`],
    ['PUT', `${log}?guard=books&keep-bytes=1000`],
    ['DELETE', log],
  ] as const;
  for (const [method, path] of requests) t.is(await send(method, path, stale), 409, path);
  t.is(await send('PUT', `${log}-new`, stale), 409);
  t.deepEqual(await find(), before);

  const pruned = await run([
    'once',
    `prune-${log}`,
    '--every',
    '1d',
    '--',
    process.execPath,
    ENTRY,
    'log',
    'trim',
    log,
    '--before',
    '1',
  ]);
  t.is(pruned.code, 0, pruned.stderr);
  t.is((await find())?.start, 1);
  const states = [];
  for (const [method, path] of requests) states.push([await send(method, path, lock.token), await find()]);
  t.like(states, [
    [200, { start: 2 }],
    [200, { keep: { bytes: 1_000 } }],
    [200, undefined],
  ]);
});

test.serial('increments keep a TTL, and other writes do on request', async (t) => {
  const { client, gateway, run } = site();
  const ask = (method: string, path: string, body: string | null = null) =>
    gateway.ask(path, { method, body });
  const writes: Record<string, (key: string) => Promise<unknown>> = {
    'kept/add': (key) => run(['kv', 'add', key]),
    'kept/put': (key) => run(['kv', 'put', key, '2', '--keep-lifetime']),
    'kept/cas': (key) => run(['kv', 'cas', key, '1', '2', '--keep-lifetime']),
    'kept/write': (put) => run(['write'], { input: JSON.stringify({ put, value: '2', keepLifetime: true }) }),
    'kept/http-add': (key) => ask('POST', `/kv/${key}`),
    'kept/http-put': (key) => ask('PUT', `/kv/${key}?keep-lifetime=true`, '2'),
    'kept/http-cas': (cas) =>
      ask('POST', '/writes', JSON.stringify([{ cas, expect: '1', value: '2', keepLifetime: true }])),
    'replaced/put': (key) => run(['kv', 'put', key, '2']),
    'replaced/http-put': (key) => ask('PUT', `/kv/${key}`, '2'),
  };
  for (const [key, write] of Object.entries(writes)) {
    await client.kv.put(key, '1', { ttlMs: 3_600_000 });
    await write(key);
    const hasTtl = (await client.kv.ttl(key)) !== null;
    t.deepEqual([(await client.kv.get(key))?.value, hasTtl], ['2', key.startsWith('kept/')], key);
  }
});
