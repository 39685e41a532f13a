// Sessions: how the client opens them and keeps them alive, and how many requests it sends at once.

import test from 'ava';
import { BrambleError, RefusedError, UnreachableError } from '#core/base/errors.ts';
import {
  KEEP_ALIVE_MS,
  LARGE_RECORD_UNITS_MAX,
  RECORD_BYTES_MAX,
  REQUEST_TIMEOUT_MS,
  REQUESTS_IN_FLIGHT_MAX,
  SEND_QUEUE_BYTES_PER_REMOTE,
  SMALL_RECORD_BYTES_MAX,
  VALUE_BYTES_MAX,
} from '#core/base/limits.ts';
import type { Client } from '#core/client/client.ts';
import {
  A,
  answer,
  type Handler,
  oneServer,
  pass,
  refused,
  type Sent,
  settled,
} from '../support/fake-servers.ts';

const sequences = (sent: readonly Sent[]): number[] => [
  ...new Set(sent.map(({ request }) => request.sequence)),
];

/** The server acknowledges appends, and holds their responses until the test releases them. */
function holdingAppends() {
  const held: (() => void)[] = [];
  const append: Handler = (request, reply) => {
    if (request.attempt > 1) reply({ type: 'ack' });
    else held.push(() => reply(answer(request.sequence)));
  };
  const made = oneServer({ append });
  const answerAll = async (): Promise<void> => {
    for (const release of held.splice(0)) release();
    await pass(made.clock, 5);
  };
  return { ...made, held, answerAll };
}

/** Each goes to a log of its own, so that the client does not gather them. */
const appendMany = (client: Client, length: number) =>
  Array.from({ length }, (_, at) => client.append(`log${at}`, 'x'));

test('Sessions: the requests in flight are limited, and each response lets a queued one start', async (t) => {
  const { clock, servers, client, held, answerAll } = holdingAppends();
  const all = Promise.all(appendMany(client, REQUESTS_IN_FLIGHT_MAX + 8));
  await pass(clock, 10);
  t.is(sequences(servers.of('append')).length, REQUESTS_IN_FLIGHT_MAX);
  held[1]?.();
  await pass(clock, 5);
  t.is(sequences(servers.of('append')).length, REQUESTS_IN_FLIGHT_MAX + 1);
  for (let turn = 0; turn < 5; turn++) await answerAll();
  t.is((await settled(clock, all)).length, REQUESTS_IN_FLIGHT_MAX + 8);
  t.is(servers.of('open-session').length, 1);
});

test('Sessions: large values share the budget of large records, whichever call writes them', async (t) => {
  const value = 'x'.repeat(VALUE_BYTES_MAX);
  const token = { lock: 'files', token: 7 };
  const puts: ((client: Client) => Promise<unknown>)[] = [
    (client) => client.kv.put('k', value),
    (client) => client.kv.put('k', value, { token }),
    (client) => client.kv.put('k', value, { idempotencyKey: '17' }),
    (client) => client.kv.cas('k', value, 'x'),
    (client) => client.write([{ put: 'k', value }]),
  ];
  for (const put of puts) {
    const { clock, servers, client } = oneServer({ operation: { type: 'ack' } });
    for (let count = 0; count < 50; count++) put(client).catch(() => {});
    await pass(clock, 10);
    t.true(sequences(servers.of('operation')).length <= LARGE_RECORD_UNITS_MAX, String(put));
  }
});

test('Sessions: large records have a budget, and small records overtake them', async (t) => {
  const { clock, client, held, answerAll } = holdingAppends();
  const record = new Uint8Array(SMALL_RECORD_BYTES_MAX + 1);
  const large = Promise.all(Array.from({ length: 100 }, () => client.append('log', record)));
  await pass(clock, 10);
  t.is(held.length, LARGE_RECORD_UNITS_MAX);
  const passing = client.append('log', 'x');
  await pass(clock, 10);
  t.is(held.length, LARGE_RECORD_UNITS_MAX + 1);
  for (let turn = 0; turn < 9; turn++) await answerAll();
  await settled(clock, Promise.all([large, passing]));
});

test('Sessions: the largest records fill at most half of the send queue for a server', async (t) => {
  const { clock, client, held, answerAll } = holdingAppends();
  const record = new Uint8Array(RECORD_BYTES_MAX);
  const all = Promise.all(Array.from({ length: 12 }, () => client.append('log', record)));
  await pass(clock, 10);
  t.is(held.length * RECORD_BYTES_MAX, SEND_QUEUE_BYTES_PER_REMOTE / 2);
  for (let turn = 0; turn < 2; turn++) await answerAll();
  await settled(clock, all);
});

test('Sessions: a request stays queued beyond its timeout, as long as earlier requests get responses', async (t) => {
  const { clock, client, held } = holdingAppends();
  const many = 2 * REQUESTS_IN_FLIGHT_MAX;
  const all = Promise.all(appendMany(client, many));
  const startedAt = clock.now();
  for (let answered = 0; answered < many; answered += 32) {
    await pass(clock, REQUEST_TIMEOUT_MS / 10, 50);
    for (const release of held.splice(0, 32)) release();
  }
  t.is((await settled(clock, all)).length, many);
  t.true(clock.now() - startedAt > 1.5 * REQUEST_TIMEOUT_MS);
});

test('Sessions: when responses stop, queued requests fail together with those in flight', async (t) => {
  const { clock, client, held } = holdingAppends();
  const appends = appendMany(client, 300);
  const outcomes = Promise.allSettled(appends);
  await pass(clock, REQUEST_TIMEOUT_MS / 2, 50);
  const answered = held.splice(0, 32);
  for (const release of answered) release();
  await pass(clock, REQUEST_TIMEOUT_MS + 50, 50);
  const failed = (await settled(clock, outcomes, 0)).filter(({ status }) => status === 'rejected');
  t.is(failed.length, appends.length - answered.length);
});

test('Sessions: closing a client that had queued requests leaves no timer, which would keep its process alive', async (t) => {
  const { clock, client, answerAll } = holdingAppends();
  const all = Promise.all(appendMany(client, 300));
  for (let turn = 0; turn < 9; turn++) {
    await pass(clock, 5);
    await answerAll();
  }
  await settled(clock, all);
  await settled(clock, client.close());
  t.is(clock.timers, 0);
});

test('Sessions: the client sends a keep-alive after 10 s of silence, and not before', async (t) => {
  const { clock, servers, client } = oneServer();
  await settled(clock, client.append('log', 'x'));
  await pass(clock, KEEP_ALIVE_MS - 100, 10);
  t.is(servers.of('keep-alive').length, 0);
  await settled(clock, client.append('log', 'y'));
  await pass(clock, KEEP_ALIVE_MS - 100, 10);
  t.is(servers.of('keep-alive').length, 0);
  await pass(clock, 200, 10);
  t.is(servers.of('keep-alive').length, 1);
  await pass(clock, 2 * KEEP_ALIVE_MS, 10);
  t.is(servers.of('keep-alive').length, 3);
});

test('Sessions: when a keep-alive shows that an idle session has ended, the next request opens another', async (t) => {
  const { clock, servers, client } = oneServer({ 'keep-alive': refused(7, 'session-unknown') });
  const lock = await settled(clock, client.lock('files'));
  t.true(lock.held);
  servers.of('renew');
  await settled(clock, client.append('log', 'x'));
  await settled(clock, lock.release());
  await pass(clock, KEEP_ALIVE_MS + 100, 10);
  await settled(clock, client.append('log', 'y'));
  t.is(servers.of('open-session').length, 2);
  t.is(servers.of('append').at(-1)?.request.session, 2);
});

test('Sessions: the client retries an unanswered open-session with the same nonce', async (t) => {
  const { clock, servers, client } = oneServer({
    'open-session': (request, reply) =>
      request.attempt < 3 ? undefined : reply({ type: 'opened', session: 9, hasTable: true }),
  });
  await settled(clock, client.append('log', 'x'));
  const nonces = servers
    .of('open-session')
    .map(({ request: { body } }) => (body as { nonce?: string }).nonce);
  t.is(nonces.length, 3);
  t.is(new Set(nonces).size, 1);
  t.regex(nonces[0] ?? '', /^[0-9a-f]{32}$/);
});

test('Sessions: after giving up on an open-session, the client reuses its nonce, because the session may exist', async (t) => {
  const { clock, servers, client } = oneServer({ 'open-session': () => {} }, { timeoutMs: 1_000 });
  for (const data of ['x', 'y'])
    await t.throwsAsync(settled(clock, client.append('log', data)), { instanceOf: UnreachableError });
  const nonces = servers
    .of('open-session')
    .map(({ request: { request, body } }) => [request, (body as { nonce?: string }).nonce] as const);
  t.true(new Set(nonces.map(([request]) => request)).size > 1);
  t.is(new Set(nonces.map(([, nonce]) => nonce)).size, 1);
});

test('Sessions: when the server refuses with too-many-sessions, every waiting request gets that error', async (t) => {
  const { clock, client } = oneServer({ 'open-session': refused(4, 'too-many-sessions') });
  const both: Promise<unknown>[] = [client.append('log', 'x'), client.kv.put('k', 'v')];
  for (const one of both) {
    const error = await t.throwsAsync(settled(clock, one), { instanceOf: RefusedError });
    t.is((error as RefusedError).reason, 'too-many-sessions');
  }
});

test('Sessions: a request that is still queued at its timeout fails with a definite error', async (t) => {
  const { clock, client } = oneServer({ append: { type: 'ack' } }, { timeoutMs: 1_000 });
  const first = appendMany(client, REQUESTS_IN_FLIGHT_MAX).map((call) => call.catch((error) => error));
  const last = client.append('log', 'y').catch((error) => error);
  const error = await settled(clock, last);
  t.true(error instanceof UnreachableError && error.definite);
  for (const other of await settled(clock, Promise.all(first))) t.false((other as BrambleError).definite);
});

test('Sessions: close waits for requests in flight, but not forever for its own response', async (t) => {
  let late: (() => void) | null = null;
  const { clock, servers, client } = oneServer({
    append: (request, reply) => {
      if (request.attempt === 1) late = () => reply(answer(1));
      else reply({ type: 'ack' });
    },
    'close-session': () => {},
  });
  const appending = client.append('log', 'x');
  await pass(clock, 100);
  const closing = client.close();
  await pass(clock, 100);
  t.is(servers.of('close-session').length, 0);
  (late as unknown as () => void)();
  t.deepEqual(await settled(clock, appending), { offset: 1 });
  await settled(clock, closing);
  t.true(servers.of('close-session').length > 0);
  t.is(clock.timers, 0);
});

test('Sessions: close does not wait out the timeout of requests to servers that are unresponsive', async (t) => {
  for (const isOpen of [true, false]) {
    const { clock, servers, client } = oneServer({}, { timeoutMs: 60_000 });
    if (isOpen) await settled(clock, client.append('log', 'x'));
    servers.handlers.delete(A);
    const appending = client.append('log', 'y').catch((error) => error);
    await pass(clock, 100);
    const since = clock.now();
    await settled(clock, client.close());
    t.true(clock.now() - since < 5_000);
    const error = (await appending) as BrambleError;
    t.is(error.definite, !isOpen, 'it may have been appended if it was sent');
    t.regex(
      error.message,
      isOpen ? /closed before the response arrived/ : /the client is closed; the request was not executed/,
    );
    t.is(clock.timers, 0);
  }
});

test('Sessions: closing a client ends its waits for locks', async (t) => {
  const { clock, client } = oneServer({ acquire: { type: 'ack' } });
  const waiting = client.lock('files');
  const announced = t.throwsAsync(waiting, { instanceOf: BrambleError });
  await pass(clock, 100);
  await settled(clock, client.close());
  await announced;
});

test('Sessions: a release does not wait for the requests in flight', async (t) => {
  const { clock, servers, client, answerAll } = holdingAppends();
  const lock = await settled(clock, client.lock('a'));
  const all = Promise.all(appendMany(client, REQUESTS_IN_FLIGHT_MAX + 8));
  await pass(clock, 10);
  await settled(clock, lock.release());
  t.is(servers.of('release').length, 1);
  for (let turn = 0; turn < 5; turn++) await answerAll();
  t.is((await settled(clock, all)).length, REQUESTS_IN_FLIGHT_MAX + 8);
});
