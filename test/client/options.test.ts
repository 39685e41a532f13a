// Options from untyped callers: unknown names are refused before anything is sent.

import test from 'ava';
import { UsageError } from '#core/base/errors.ts';
import type { Client } from '#core/client/client.ts';
import { connect } from '#core/index.ts';
import { oneServer, scene, settled } from '../support/fake-servers.ts';
import { inCluster, reasonOf } from '../support/simulated.ts';

type Call = (client: Client, options: never) => Promise<unknown>;
const LEASE = 'a'.repeat(32);
const inWrite =
  (write: object): Call =>
  (client, options: object) =>
    client.write([{ ...write, ...options } as never]);

/** Each call, with names that it must refuse. */
const CALLS: Record<string, readonly [Call, ...string[]]> = {
  'kv.put': [
    (c, o) => c.kv.put('k', 'v', o),
    'ifAbsent',
    'nx',
    'lease',
    'ifrevision',
    'if_revision',
    'ifRevison',
    'revision',
    'ttl',
    'expect',
  ],
  'kv.cas': [(c, o) => c.kv.cas('k', null, 'v', o), 'ttlSeconds', 'Lock', 'lokc', 'bund'],
  'kv.add': [(c, o) => c.kv.add('k', 1, o), 'idempotency_key', 'idempotenceKey', 'clientID', 'seq'],
  'kv.delete': [(c, o) => c.kv.delete('k', o), 'ifValue', 'ifMatch', 'fencingToken'],
  'kv.get': [(c, o) => c.kv.get('k', o), 'Stale'],
  'kv.list': [(c, o) => c.kv.list('', o).next(), 'stal', 'abortSignal'],
  'kv.watch': [(c, o) => c.kv.watch('', o).next(), 'revision', 'inital', 'ongap'],
  append: [(c, o) => c.append('l', 'x', o), 'idempotencykey', 'ifRevision'],
  write: [(c, o) => c.write([{ add: 'k' }], o), 'ifRevision', 'ttlMs', 'tokn'],
  'a put of write': [
    inWrite({ put: 'k', value: 'v' }),
    'ifAbsent',
    'if_revision',
    'ttl',
    'delete',
    'touch',
    'lock',
    'expect',
  ],
  'an add of write': [inWrite({ add: 'k' }), 'value', 'amount'],
  'an append of write': [inWrite({ append: 'l', data: 'x' }), 'ifRevision', 'idempotencyKey'],
  read: [(c, o) => c.read('l', o), 'offset', 'limt', 'cursor'],
  tail: [(c, o) => c.tail('l', o).next(), 'folow', 'folloow'],
  'logs.list': [(c, o) => c.logs.list(o), 'STALE'],
  'logs.create': [(c, o) => c.logs.create('l', o), 'gaurd', 'retention', 'ageMs'],
  'logs.keep': [(c, o) => c.logs.keep('l', o), 'age', 'maxBytes', 'keep'],
  'logs.trim': [(c, o) => c.logs.trim('l', 1, o), 'idempotency-key'],
  'logs.delete': [(c, o) => c.logs.delete('l', o), 'idempotency-key'],
  lock: [(c, o) => c.lock('a', o), 'ttl', 'wait', 'timeout', 'slot', 'share', 'autorenew'],
  'leases.acquire': [(c, o) => c.leases.acquire('a', o), 'ttl', 'waitms'],
  'leases.renew': [(c, o) => c.leases.renew(LEASE, o), 'Token'],
  newClientId: [(c, o) => c.newClientId(o), 'Sender'],
  connect: [(_, o: object) => connect({ servers: [], ...o }), 'timeout', 'keyfile'],
};

for (const [title, [call, ...names]] of Object.entries(CALLS)) {
  test(`options: ${title} refuses ${names.join(', ')} by name`, async (t) => {
    const { client, servers } = scene({});
    for (const name of names) {
      const error = await t.throwsAsync(call(client, { [name]: 1 } as never), { instanceOf: UsageError });
      t.true(error.message.includes(`"${name}"`), error.message);
    }
    t.is(servers.sent.length, 0);
  });
}

test('options: an unknown option is refused even if it is null, false or inherited, but not if it is undefined', async (t) => {
  const { clock, client, servers } = oneServer();
  for (const options of [
    { nx: null },
    { nx: false },
    { nx: 1, ifRevision: 0 },
    Object.create({ nx: true }),
  ]) {
    const message = /unknown option "nx"; the known ones are .*ifRevision/;
    await t.throwsAsync(client.kv.put('k', 'v', options), { instanceOf: UsageError, message });
  }
  t.is(servers.sent.length, 0);
  const unset = { nx: undefined, ttlMs: 5_000 };
  await t.notThrowsAsync(settled(clock, client.kv.put('k', 'v', unset)));
  await t.notThrowsAsync(
    settled(clock, client.write([{ put: 'k', value: 'v', delete: undefined, ...unset }])),
  );
});

test('options: a null lock or token is refused, but an undefined one means no condition', async (t) => {
  const { clock, client, servers } = oneServer();
  for (const name of ['lock', 'token']) {
    const expected = { instanceOf: UsageError, message: new RegExp(`${name} is null`) };
    await t.throwsAsync(client.kv.put('k', 'v', { [name]: null }), expected);
    await t.throwsAsync(client.append('l', 'x', { [name]: null }), expected);
    await t.throwsAsync(client.logs.trim('l', 1, { [name]: null }), expected);
  }
  t.is(servers.sent.length, 0);
  await t.notThrowsAsync(settled(clock, client.kv.put('k', 'v', { lock: undefined, token: undefined })));
});

test('options: a refused release keeps the lock, and a truthy switch is not read as false', async (t) => {
  const { clock, client } = oneServer();
  const lock = await settled(clock, client.lock('a'));
  await t.throwsAsync(lock.release({ Durable: true } as never), { message: /unknown option "Durable"/ });
  await t.throwsAsync(lock.release({ durable: 1 } as never), { message: /durable is 1, not true or false/ });
  await t.throwsAsync(lock.reenter({ share: true } as never), { message: /unknown option "share"/ });
  await t.throwsAsync(lock.release(true as never), { message: /the options are true, not an object/ });
  t.true(lock.held);
});

test('options: put, cas and add honour ttlMs, alone and in a transaction', (t) =>
  inCluster(async ({ a, pause }) => {
    const ttl = { ttlMs: 3_000 };
    const keys = async () => (await a.kv.snapshot()).entries.map(({ key }) => key).join('');
    await a.kv.put('a', 'x', ttl);
    await a.kv.cas('b', null, 'x', ttl);
    t.deepEqual(await a.kv.add('c', 70, { ...ttl, ifRevision: 0 }), { value: 70, revision: 3 });
    const { results } = await a.write([
      { put: 'd', value: 'x', ...ttl },
      { add: 'e', by: 90, ifRevision: 0, ...ttl },
      { cas: 'f', expect: null, value: 'x', ...ttl },
    ]);
    t.deepEqual(results, [4, 90, 6]);
    await a.kv.put('d', 'permanent');
    await pause(2_000);
    t.is(await keys(), 'abcdef');
    await pause(3_000);
    t.is(await keys(), 'd');
    t.is(await reasonOf(a.kv.put('a', 'x', { ttlMs: 0 })), 'bad-ttl');
  }));

test('options: cas and add honour ifRevision and bound', (t) =>
  inCluster(async ({ a }) => {
    await a.kv.put('n', '1');
    t.is(await reasonOf(a.kv.add('n', 1, { ifRevision: 9 })), 'revision-differs');
    t.is(await reasonOf(a.kv.cas('n', '1', '2', { ifRevision: 9 })), 'revision-differs');
    const lock = await a.lock('l');
    await a.kv.cas('c', null, 'x', { lock, bound: true });
    t.like(await a.kv.add('n', 6, { lock, bound: true }), { value: 7 });
    await lock.release();
    t.deepEqual((await a.kv.snapshot()).entries, []);
  }));
