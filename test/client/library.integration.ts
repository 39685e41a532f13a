// The library as applications use it: through its public entry points, over real UDP, against a real server.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { connect, LockLostError, RefusedError, UnknownOutcomeError, UsageError } from '#core/index.ts';
import {
  RPC_append_file,
  RPC_close,
  RPC_init,
  RPC_lock_acquire,
  RPC_lock_release,
  RpcConnection,
} from '#core/rpc.ts';
import { connectTo, eventually, sharedServer, startServer, temporaryFolder } from '../support/processes.ts';

const server = sharedServer(test, { secure: true });
const keyFile = (): string => server().environment.BRAMBLE_KEY_FILE ?? '';

test('connect: ping and status of a server without any writes', async (t) => {
  const one = await connectTo(t, server());
  const [pinged] = await one.ping();
  t.true((pinged?.roundTripMs ?? -1) >= 0);
  const status = await one.status();
  t.is(status.leader, pinged?.node ?? '');
  t.true(status.members[0]?.reachable);
});

test('connect: the error for an invalid option says what is wrong', async (t) => {
  const servers = [server().address];
  const wrong: [object, RegExp][] = [
    [{ servers: [], insecure: true }, /servers is empty/],
    [{ servers: servers[0], insecure: true }, /servers must be a list/],
    [{ servers }, /one of keyFile, key and insecure/],
    [{ servers, insecure: true, keyFile: keyFile() }, /one of keyFile, key and insecure/],
    [{ servers, key: 'x' }, /Cannot use the key given/],
    [{ servers: ['127.0.0.1:99999'], insecure: true }, /not host:port/],
    [{ servers, insecure: true, localAddress: '[::1]:0' }, /one is IPv4, the other IPv6/],
    [{ servers, insecure: true, timeoutMs: 0 }, /timeoutMs is 0/],
    [null as never, /the options are null, not an object such as/],
    [{ servers, insecure: 'false' }, /insecure is "false"/],
    [{ servers, insecure: true, logger: () => {} }, /logger has no method log/],
    [{ servers: ['127.0.0.1:0'], insecure: true }, /no program can be reached at port 0/],
    [{ servers, insecure: true, localAddress: '203.0.113.1:0' }, /Cannot bind/],
  ];
  for (const [options, message] of wrong) {
    await t.throwsAsync(
      connect(options as never),
      { instanceOf: UsageError, message },
      JSON.stringify(options),
    );
  }
});

test('lock, append, read, tail: clients take the lock in turn, and each record is stored once', async (t) => {
  const [one, two] = [await connectTo(t, server()), await connectTo(t, server())];
  const first = await one.lock('files');
  let queued = false;
  const waiting = two.lock('files', { onQueued: () => (queued = true) });
  await eventually(() => queued, 'the second client waits');
  await t.throwsAsync(two.lock('files', { try: true }), { instanceOf: RefusedError });
  const offsets = await Promise.all([
    one.append('file_7', 'hello\n', { lock: first }).then(({ offset }) => offset),
    one.append('file_7', new Uint8Array(1_048_576).fill(65), { lock: first }).then(({ offset }) => offset),
  ]);
  t.deepEqual(offsets.sort(), [0, 1]);
  await first.release();
  const second = await waiting;
  t.true(second.token > first.token);
  await t.throwsAsync(one.append('file_7', 'late', { token: { lock: 'files', token: first.token } }), {
    instanceOf: RefusedError,
    message: new RegExp(
      `token ${first.token} is no longer the holder of lock "files" \\(the current token is ${second.token}\\)`,
    ),
  });
  const seen: number[] = [];
  const tailing = (async () => {
    for await (const record of one.tail('file_7', { follow: true })) {
      seen.push(record.data.length);
      if (seen.length === 3) return;
    }
  })();
  await eventually(() => seen.length === 2, 'the existing records were read');
  await two.append('file_7', 'x', { token: { lock: 'files', token: second.token } });
  await tailing;
  t.deepEqual(seen.slice().sort(), [1, 1_048_576, 6]);
  t.is((await one.read('file_7')).count, 3);
  await second.reenter();
  await second.release();
  t.true(second.held);
  await second.release();
  t.deepEqual(
    (await one.locks.list()).filter(({ lock }) => lock === 'files'),
    [],
  );
});

test('lock: after a forced release, the holder’s signal reports that the lock is lost', async (t) => {
  const [one, two] = [await connectTo(t, server()), await connectTo(t, server())];
  const lock = await one.lock('forced');
  await two.locks.forceRelease('forced');
  await eventually(() => lock.signal.aborted, 'the holder is notified');
  t.true(lock.signal.reason instanceof LockLostError);
  await t.throwsAsync(lock.release(), { instanceOf: LockLostError });
});

test('kv: a thousand concurrent puts are listed, and a watch reports a change and a deletion', async (t) => {
  const one = await connectTo(t, server());
  await Promise.all(
    Array.from({ length: 1_000 }, (_, index) => one.kv.put(`many/${index}`, `value ${index}`)),
  );
  let count = 0;
  for await (const entry of one.kv.list('many/')) count += entry.value.startsWith('value ') ? 1 : 0;
  t.is(count, 1_000);
  const watching = one.kv.watch('watched/', { initial: true });
  await one.kv.put('watched/a', '1');
  t.like((await watching.next()).value, { key: 'watched/a', value: '1' });
  const next = watching.next();
  await one.kv.delete('watched/a');
  t.like((await next).value, { key: 'watched/a', value: null });
  t.is(await one.kv.get('watched/a'), null);
});

test('connect: reaches an IPv6-only server whose IPv4 address is unresponsive', async (t) => {
  const { address } = await startServer(t, { listen: '[::1]:0' });
  const one = await connect({ servers: ['127.0.0.1:9', address], insecure: true });
  t.teardown(() => one.close());
  await one.kv.put('k', 'v');
  t.deepEqual(
    (await one.ping()).map(({ node }) => node),
    [null, 'n1'],
  );
});

test('a client keeps its lock and continues after kill -9 and a restart of its server', async (t) => {
  const dataDir = join(temporaryFolder(t), 'data');
  const before = await startServer(t, { dataDir });
  const one = await connectTo(t, before, { timeoutMs: 60_000 });
  const lock = await one.lock('files', { ttlMs: 60_000 });
  await one.append('file_0', 'a', { lock });
  await before.kill();
  const appending = one.append('file_0', 'b', { lock });
  await startServer(t, { dataDir, listen: before.address });
  await appending;
  t.true(lock.held);
  await lock.release();
  const { records } = await one.read('file_0');
  t.deepEqual(
    records.map(({ text }) => text),
    ['a', 'b'],
  );
});

test('a new cluster at the same address does not mistake a client of the old cluster for one of its own', async (t) => {
  const first = await startServer(t);
  const [old, young] = [
    await connect({ servers: [first.address], insecure: true }),
    await connect({ servers: [first.address], insecure: true }),
  ];
  t.teardown(() => Promise.all([old.close(), young.close()]));
  await old.logs.create('log');
  await old.kv.put('k', 'old');
  const lock = await old.lock('a', { ttlMs: 60_000 });
  const changes = old.kv.watch('', { initial: true });
  t.like((await changes.next()).value, { key: 'k', value: 'old' });
  const change = changes.next();
  await first.kill();
  await startServer(t, { listen: first.address });
  // The new client gets the same session id and sequence numbers that the old client had.
  await young.logs.create('log');
  await young.kv.put('k', 'new');
  for (const text of ['a', 'b', 'c']) await young.append('log', text);
  // A request that is in flight when the client notices the new cluster may have run in the old one. It is not resent.
  const append = () => old.append('log', 'd');
  const appended = await append().catch((error) => {
    t.true(error instanceof UnknownOutcomeError, String(error));
    return append();
  });
  t.deepEqual(appended, { offset: 3 });
  t.true(lock.signal.aborted);
  t.is((await young.read('log')).records.map(({ text }) => text).join(''), 'abcd');
  // If the watch found the new cluster before the key was written, it first reports the key as deleted.
  const announced = (await change).value;
  const last = announced?.value === null ? (await changes.next()).value : announced;
  t.like(last, { key: 'k', value: 'new' });
});

for (const profile of ['coursework', 'default'] as const) {
  test(`rpc, ${profile}: the coursework's basic workflow, with its codes`, async (t) => {
    // A server of its own: the two profiles share the lock "files" with the tests above.
    const { address } = await startServer(t);
    const rpc = new RpcConnection({ insecure: true, profile });
    t.is(await RPC_init(rpc, 0, Number(address.split(':').at(-1)), 'localhost'), 0);
    t.is(rpc.message, 'Connected!');
    t.is(await RPC_append_file(rpc, 'file_7', 'x'), 2);
    t.is(await RPC_lock_acquire(rpc), 0);
    t.is(await RPC_append_file(rpc, 'file_7', 'hello\n'), 0);
    t.is(await RPC_append_file(rpc, 'file_100', 'x'), 1);
    t.is(await RPC_append_file(rpc, '../x', 'x'), 4);
    t.is(await RPC_append_file(rpc, 'a'.repeat(2_000), 'x'), 4);
    t.is(await RPC_append_file(rpc, 'file_7', ''), 4);
    t.is(await RPC_lock_release(rpc), 0);
    t.is(await RPC_lock_release(rpc), 2);
    t.is(await RPC_close(rpc), 0);
    t.is(rpc.message, 'Disconnected!');
  });
}

test('connect: a key given as a string works like its file, and a client without the key gets no response', async (t) => {
  const { readFileSync } = await import('node:fs');
  const text = readFileSync(keyFile(), 'utf8');
  const one = await connect({ servers: [server().address], key: text });
  t.teardown(() => one.close());
  t.is((await one.ping()).length, 1);
  const stranger = await connect({ servers: [server().address], insecure: true, timeoutMs: 500 });
  t.teardown(() => stranger.close());
  await t.throwsAsync(stranger.ping(), { name: 'UnreachableError' });
  const wrong = join(temporaryFolder(t), 'wrong.key');
  writeFileSync(wrong, 'not a key\n', { mode: 0o600 });
  await t.throwsAsync(connect({ servers: [server().address], keyFile: wrong }), { name: 'KeyFileError' });
});

test('RPC_init: connects if any one of several servers responds', async (t) => {
  const rpc = new RpcConnection({ keyFile: keyFile() });
  // No server listens at the first address, which uses the given port.
  t.is(await RPC_init(rpc, 0, 1, ['127.0.0.1', server().address]), 0, rpc.message);
  t.is(await RPC_append_file(rpc, 'file_100', 'x'), 1);
  t.is(await RPC_close(rpc), 0);
});

test('bramble/rpc: reports missing options or a missing host', async (t) => {
  t.throws(() => new RpcConnection(undefined as never), {
    instanceOf: UsageError,
    message: /the options are/,
  });
  const rpc = new RpcConnection({ insecure: true });
  t.is(await RPC_init(rpc, 0, 7_700, undefined as never), 4);
  t.regex(rpc.message, /host is undefined, not a name or an address/);
});
