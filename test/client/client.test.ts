// The client as a whole: the requests that it sends, its sessions, and the results that callers get.

import test from 'ava';
import { RefusedError, UnknownOutcomeError, UnreachableError, UsageError } from '#core/base/errors.ts';
import {
  A,
  answer,
  type Handler,
  noAnswer,
  oneServer,
  pass,
  refused,
  scene,
  settled,
  willing,
} from '../support/fake-servers.ts';

test('Client: append opens a session once, and resolves to the offset', async (t) => {
  const { clock, servers, client } = oneServer({ append: answer(7) });
  t.deepEqual(await settled(clock, client.append('log', 'x')), { offset: 7 });
  t.deepEqual(await settled(clock, client.append('log', 'y')), { offset: 7 });
  t.is(servers.of('open-session').length, 1);
  t.deepEqual(
    servers.of('append').map(({ request }) => [request.session, request.sequence]),
    [
      [1, 1],
      [1, 2],
    ],
  );
});

test('Client: when it cannot open a session, the error gives the servers’ reason', async (t) => {
  const { clock, client } = oneServer({ 'open-session': refused(5, 'no-leader') });
  const error = await t.throwsAsync(settled(clock, client.append('log', 'x')), {
    instanceOf: UnreachableError,
  });
  t.regex(
    error?.message ?? '',
    /not sent within 10000 ms, the servers have no leader .*the request was not executed/,
  );
});

test('Client: reads, ping and lists open no session', async (t) => {
  const { clock, servers, client } = oneServer({
    'kv-get': { type: 'kv-value', entry: null, revision: 3 },
    'lock-list': { type: 'locks', locks: [], more: false },
  });
  t.is(await settled(clock, client.kv.get('k')), null);
  t.deepEqual(await settled(clock, client.locks.list()), []);
  t.deepEqual(await settled(clock, client.ping()), [
    { address: A, node: 'n1', roundTripMs: 2, problem: null },
  ]);
  t.is(servers.of('open-session').length, 0);
});

test('Client.locks.list: gives each holder’s address', async (t) => {
  const grant = { owner: 1, mode: 'shared', depth: 1, ttlMs: 2_000, remainingMs: 5 } as const;
  const grants = [
    { ...grant, session: 3, token: 8 },
    { ...grant, session: 4, token: 9 },
  ];
  const page = { type: 'locks', locks: [{ lock: 'a', grants, waiters: [] }], more: false } as const;
  const list = (handler: Handler) => {
    const { clock, client } = oneServer({ 'lock-list': handler });
    return settled(clock, client.locks.list());
  };
  const addresses = [{ session: 4, address: '10.0.0.7:4242' }];
  const [named] = await list((_request, reply) => reply({ ...page, addresses }));
  t.deepEqual(named?.grants, [grants[0], { ...grants[1], address: '10.0.0.7:4242' }] as never);
});

test('Client.faults: when the server is unresponsive, adding a fault has an unknown outcome', async (t) => {
  const { clock, client } = scene({});
  const fault = { kind: 'full-disk', peer: null, direction: 'both', delayMs: 0, jitterMs: 0 } as const;
  const none = { percent: 0, kilobitsPerSecond: 0 };
  await t.throwsAsync(settled(clock, client.faults.add('a', 1_000, { ...fault, ...none })), {
    instanceOf: UnknownOutcomeError,
  });
  await t.throwsAsync(settled(clock, client.faults.list()), { instanceOf: UnreachableError });
});

test('Client: sends acquire, append and release in the order of the calls', async (t) => {
  const { clock, servers, client } = oneServer();
  const lock = await settled(clock, client.lock('files'));
  t.is(lock.token, 5);
  t.true(lock.held);
  const appending = client.append('file_7', 'hello\n', { lock });
  const releasing = lock.release();
  await settled(clock, Promise.all([appending, releasing]));
  t.false(lock.held);
  t.false(lock.signal.aborted);
  t.deepEqual(
    servers.sent.map(({ request }) =>
      request.body.type === 'operation' ? request.body.operation.type : request.body.type,
    ),
    ['open-session', 'acquire', 'append', 'release'],
  );
  await settled(clock, client.close());
  t.is(servers.of('close-session').length, 1);
  t.true(servers.closed);
  await t.throwsAsync(client.append('file_7', 'x'), { instanceOf: UsageError });
  await t.throwsAsync(client.kv.get('k'), { instanceOf: UsageError }, 'at once, without a timeout');
  await t.throwsAsync(client.ping(), { instanceOf: UsageError, message: /the client was closed/ });
  await t.throwsAsync(client.status(), { instanceOf: UsageError, message: /the client was closed/ });
});

test('Client: throws UnreachableError when no server responds, because the request was not executed', async (t) => {
  const { clock, client } = scene({});
  const error = await t.throwsAsync(settled(clock, client.append('log', 'x')), {
    instanceOf: UnreachableError,
  });
  t.true((error as UnreachableError).definite);
  await t.throwsAsync(settled(clock, client.ping()), { instanceOf: UnreachableError });
  await settled(clock, client.close());
});

test('Client: a refusal carries a code and a reason, and its message names the action and the cause', async (t) => {
  const { clock, client } = oneServer({ append: noAnswer(2, 'token-not-current', 6) });
  const error = await t.throwsAsync(
    settled(clock, client.append('file_7', 'x', { token: { lock: 'files', token: 5 } })),
    { instanceOf: RefusedError },
  );
  t.is((error as RefusedError).code, 2);
  t.is((error as RefusedError).reason, 'token-not-current');
  t.regex(
    (error as Error).message,
    /^Cannot append to "file_7": token 5 is no longer the holder of lock "files" \(the current token is 6\)/,
  );
});

test('Client: reports a full disk at once as a refusal, and does not retry', async (t) => {
  const { clock, servers, client } = oneServer({ append: refused(5, 'disk-full') });
  const error = await t.throwsAsync(settled(clock, client.append('log', 'x'), 100), {
    instanceOf: RefusedError,
  });
  t.is((error as RefusedError).code, 5);
  t.is(servers.of('append').length, 1);
});

test('Client: refuses invalid arguments without sending anything', async (t) => {
  const { clock, servers, client } = oneServer();
  const wrong: (() => Promise<unknown>)[] = [
    () => client.append('../x', 'x'),
    () => client.append('', 'x'),
    () => client.append('a'.repeat(65), 'x'),
    () => client.append('log', ''),
    () => client.append('log', new Uint8Array(1_048_577)),
    () => client.append('log', 'x', { token: { lock: '.x', token: 1 } }),
    () => client.kv.put('a[b', 'x'),
    () => client.kv.put('', 'x'),
    () => client.kv.put('k'.repeat(129), 'x'),
    () => client.kv.put('k', 'é'.repeat(32_769)),
    () => client.kv.put('k', '\ud800'),
    () => client.lock('x', { ttlMs: 0 }),
    () => client.lock('x', { ttlMs: 3_600_001 }),
    () => client.lock('x', { waitMs: -1 }),
    () => client.read('log', { from: -1 }),
    () => client.logs.trim('log', 0.5),
    // Invalid arguments that a caller without type checks can pass.
    () => client.lock(undefined as unknown as string),
    () => client.lock(5 as unknown as string),
    () => client.lock('x', 10_000 as unknown as object),
    () => client.lock('x', { signal: {} as AbortSignal }),
    () => client.locks.forceRelease(undefined as unknown as string),
    () => client.locks.list(-1),
    () => client.append('log', 'x', null as unknown as object),
    () => client.read('log', 10 as unknown as object),
    () => client.tail('log', { signal: {} as AbortSignal }).next(),
    () => client.kv.watch('', { since: -1 }).next(),
  ];
  for (const call of wrong) {
    const error = await t.throwsAsync(async () => call(), { instanceOf: UsageError }, String(call));
    t.is((error as UsageError).code, 4);
  }
  await pass(clock, 10);
  t.is(servers.sent.length, 0);
  // Values exactly at the limits are valid.
  await settled(clock, client.append('a'.repeat(64), new Uint8Array(1_048_576)));
  await settled(clock, client.kv.put('k'.repeat(128), 'é'.repeat(32_768)));
});

test('Client: throws UsageError for malformed options and names before it sends anything', async (t) => {
  const { servers, client } = oneServer();
  const wrong = null as never;
  const calls: Record<string, () => Promise<unknown>> = {
    status: () => client.status(wrong),
    'logs.list': () => client.logs.list(wrong),
    'logs.create': () => client.logs.create('a', wrong),
    'kv.get': () => client.kv.get('k', wrong),
    'kv.list': () => client.kv.list('', wrong).next(),
    'kv.watch': () => client.kv.watch('', { onOutage: 5 as never }).next(),
    'lock.onQueued': () => client.lock('a', { onQueued: 5 as never }),
    'members.add': () => client.members.add(wrong),
    'members.add at a name, which servers do not resolve': () => client.members.add('n4', 'pi4.local:7700'),
    'members.remove': () => client.members.remove('N 4'),
    'members.transferLeader': () => client.members.transferLeader(wrong),
    'faults.add': () => client.faults.add('a', 1_000, { kind: 'los' } as never),
    'faults.clear': () => client.faults.clear(wrong),
    'append of text that UTF-8 cannot hold': () => client.append('a', 'x\ud800'),
  };
  for (const [name, call] of Object.entries(calls)) {
    await t.throwsAsync(call, { instanceOf: UsageError }, name);
  }
  t.is(servers.sent.length, 0);
});

test('Client: the error message points out a number given as a string, and a token given without its lock', async (t) => {
  const { client } = oneServer();
  const five = '5' as never;
  await t.throwsAsync(client.lock('a', { waitMs: five }), { message: /waitMs is "5", not a number/ });
  await t.throwsAsync(client.lock('a', { ttlMs: five }), { message: /ttlMs is "5", not a.* integer/ });
  await t.throwsAsync(client.read('a', { from: five }), { message: /from is "5", not a.* integer/ });
  await t.throwsAsync(client.append('a', 'x', { token: 7 as never }), { message: /must include its lock/ });
});

test('Client: when another cluster responds at the same address, the old cluster’s locks and requests end', async (t) => {
  let isUp = true;
  const append: Handler = (_request, reply) => (isUp ? reply(answer(7)) : undefined);
  const { clock, servers, client } = oneServer({ append });
  const lock = await settled(clock, client.lock('a', { ttlMs: 60_000 }));
  isUp = false;
  const appending = client.append('log', 'x');
  await pass(clock, 100);
  // In the new cluster, session 1 belongs to another client. A resend would get that client's response.
  servers.handlers.set(A, willing({ append: (_request, reply) => reply(answer(99)) }));
  servers.found(A, true, true);
  await t.throwsAsync(settled(clock, appending), { instanceOf: UnknownOutcomeError });
  t.regex(lock.signal.reason.message, /different cluster responded at 10\.0\.0\.1:7700/);
  t.is(servers.of('open-session').length, 1);
  t.deepEqual(await settled(clock, client.append('log', 'y')), { offset: 99 });
  t.is(servers.of('open-session').length, 2);
});

test('Client: treats an undefined option as absent, and the types allow that under exactOptionalPropertyTypes', async (t) => {
  const { clock, client } = oneServer();
  const [none, never] = [undefined, undefined];
  const lock = await settled(
    clock,
    client.lock('a', { waitMs: none, ttlMs: none, signal: never, mode: none }),
  );
  t.is(lock.mode, 'exclusive');
  await settled(clock, client.append('a', 'x', { lock, token: none }));
  await settled(clock, lock.release());
});
