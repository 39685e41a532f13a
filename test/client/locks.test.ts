// Acquiring a lock: the wait, its timeout or abort, and the two outcomes of a race between a cancel and a grant.

import test from 'ava';
import { RefusedError, UnknownOutcomeError, UnreachableError, UsageError } from '#core/base/errors.ts';
import { FAILOVER_BOUND_MS } from '#core/base/limits.ts';
import type { LockOptions } from '#core/client/options/types.ts';
import type { ResponseBody } from '#core/wire/client-messages.ts';
import {
  A,
  answer,
  flush,
  type Handler,
  noAnswer,
  oneServer,
  pass,
  refused,
  scene,
  settled,
  willing,
} from '../support/fake-servers.ts';

const ack: ResponseBody = { type: 'ack' };
const _fail = (): never => {
  throw new Error('nothing was sent');
};
const queue: Handler = (_request, reply) => reply(ack);

test('lock: the client retransmits a waiting acquire every quarter of its ttl, and calls onQueued once', async (t) => {
  const { clock, servers, client } = oneServer({ acquire: queue });
  let queued = 0;
  const waiting = client.lock('files', { onQueued: () => queued++ });
  waiting.catch(() => {});
  // This is longer than the timeout, which limits the time for a response and not the wait for the lock.
  await pass(clock, 30_000, 5);
  const sent = servers.of('acquire');
  const gaps = sent.slice(2).map(({ at }, index) => at - (sent[index + 1]?.at ?? 0));
  t.true(sent.length >= 58 && sent.length <= 62, String(sent.length));
  t.true(gaps.every((gap) => gap >= 500 && gap <= 505));
  t.is(new Set(sent.map(({ request }) => request.sequence)).size, 1);
  t.is(queued, 1);
});

test('lock: a waiter with a long lease keeps waiting, and still retransmits every few seconds to find a new leader', async (t) => {
  const { clock, servers, client } = oneServer({ acquire: queue });
  let ended = false;
  const waiting = client.lock('files', { ttlMs: 3_600_000 });
  waiting
    .catch(() => {})
    .finally(() => {
      ended = true;
    });
  await pass(clock, 60_000, 10);
  t.false(ended, 'the timeout limits the response time, not the wait');
  t.true(servers.of('acquire').length >= 20, String(servers.of('acquire').length));
});

test('lock: after a long wait, the deadline counts from the recent attempt that the grant names', async (t) => {
  const { clock, servers, client } = oneServer({
    acquire: (request, reply) => reply(request.attempt < 100 ? ack : answer(5, 2_000, request.attempt - 1)),
  });
  const lock = await settled(clock, client.lock('files'));
  t.is(lock.deadline, (servers.of('acquire')[98]?.at ?? 0) + 2_000 * 0.995);
  // The client still knows when it sent that attempt, so it need not renew first.
  t.is(servers.of('renew').length, 0);
});

test('lock: with try, the client does not queue and gets code 2 if the lock is held', async (t) => {
  const { clock, servers, client } = oneServer({ acquire: noAnswer(2, 'lock-is-held') });
  const error = await t.throwsAsync(settled(clock, client.lock('files', { try: true })), {
    instanceOf: RefusedError,
  });
  t.is((error as RefusedError).reason, 'lock-is-held');
  const { body } = servers.of('acquire')[0]?.request ?? {};
  t.like(body, { operation: { wait: false } });
});

test('lock: when waitMs expires, the client sends a cancel and the server’s response ends the wait', async (t) => {
  let cancelled = false;
  const { clock, servers, client } = oneServer({
    acquire: (_request, reply) => reply(cancelled ? noAnswer(2, 'wait-cancelled') : ack),
    'cancel-acquire': (_request, reply) => {
      cancelled = true;
      reply(answer());
    },
  });
  const error = await t.throwsAsync(settled(clock, client.lock('files', { waitMs: 1_000 })), {
    instanceOf: RefusedError,
  });
  t.is((error as RefusedError).code, 2);
  t.is((error as RefusedError).reason, 'wait-cancelled');
  t.is(servers.of('cancel-acquire').length, 1);
  t.true(
    (servers.of('cancel-acquire')[0]?.request.sequence ?? 0) >
      (servers.of('acquire')[0]?.request.sequence ?? 0),
  );
  t.is(servers.of('release').length, 0);
});

test('lock: when the grant wins the race with the cancel, the client releases the lock at once', async (t) => {
  let cancelled = false;
  const { clock, servers, client } = oneServer({
    acquire: (request, reply) => reply(cancelled ? answer(5, 2_000, request.attempt) : ack),
    'cancel-acquire': (_request, reply) => {
      cancelled = true;
      reply(noAnswer(1, 'no-such-lock', 5));
    },
  });
  const error = await t.throwsAsync(settled(clock, client.lock('files', { waitMs: 1_000 })), {
    instanceOf: RefusedError,
  });
  t.is((error as RefusedError).reason, 'wait-cancelled');
  await pass(clock, 5);
  t.is(servers.of('release').length, 1);
  t.is(servers.of('renew').length, 0);
});

test('lock: an aborted signal ends the wait with its reason', async (t) => {
  let cancelled = false;
  const { clock, client } = oneServer({
    acquire: (_request, reply) => reply(cancelled ? noAnswer(2, 'wait-cancelled') : ack),
    'cancel-acquire': (_request, reply) => {
      cancelled = true;
      reply(answer());
    },
  });
  const controller = new AbortController();
  const waiting = client.lock('files', { signal: controller.signal });
  await pass(clock, 700);
  controller.abort(new Error('enough'));
  await t.throwsAsync(settled(clock, waiting, 100), { message: 'enough' });
  await t.throwsAsync(client.lock('files', { signal: controller.signal }), { message: 'enough' });
});

test('lock: an abort before any server has responded ends the call at once, and the client sends no acquire', async (t) => {
  const { clock, servers, client } = scene({});
  const controller = new AbortController();
  const waiting = client.lock('files', { signal: controller.signal });
  await pass(clock, 50);
  controller.abort(new Error('enough'));
  await t.throwsAsync(settled(clock, waiting, 1), { message: 'enough' });
  servers.handlers.set(A, willing());
  await pass(clock, 5_000, 5);
  t.is(servers.of('acquire').length, 0);
});

test('lock: after waiter-not-heard the client acquires again, with a new sequence number', async (t) => {
  const { clock, servers, client } = oneServer({
    acquire: (request, reply) =>
      reply(request.sequence === 1 ? noAnswer(2, 'waiter-not-heard') : answer(8, 2_000, request.attempt)),
  });
  const lock = await settled(clock, client.lock('files'));
  t.is(lock.token, 8);
  t.deepEqual(
    servers.of('acquire').map(({ request }) => request.sequence),
    [1, 2],
  );
});

test('lock: a waiter keeps waiting through a long outage, and then gets the lock', async (t) => {
  let silent = false;
  const { clock, servers, client } = oneServer(
    { acquire: (_request, reply) => void (silent || reply(ack)) },
    { timeoutMs: 2_000 },
  );
  const waiting = client.lock('files');
  await pass(clock, 1_000);
  silent = true;
  await pass(clock, 60_000, 10);
  servers.handlers.set(A, willing());
  t.is((await settled(clock, waiting)).token, 5);
});

test('lock: if its session ended during an outage, a waiter queues again in a new session', async (t) => {
  const { clock, servers, client } = oneServer({ acquire: queue });
  const waiting = client.lock('files');
  await pass(clock, 1_000);
  servers.handlers.set(
    A,
    willing({
      acquire: ({ session }, reply) =>
        reply(session === 1 ? refused(7, 'session-unknown') : answer(9, 2_000)),
      'open-session': (_request, reply) => reply({ type: 'opened', session: 2, hasTable: true }),
    }),
  );
  t.is((await settled(clock, waiting)).token, 9);
});

test('lock: without any server, it throws UnreachableError after waitMs, but allows enough time for a failover', async (t) => {
  const lasting = async (timeoutMs: number, options: LockOptions): Promise<number> => {
    const { clock, client } = scene({}, { timeoutMs });
    const since = clock.now();
    await t.throwsAsync(settled(clock, client.lock('files', options)), { instanceOf: UnreachableError });
    return clock.now() - since;
  };
  t.is(await lasting(300, { waitMs: 50 }), 300);
  t.is(await lasting(10_000, { waitMs: 50 }), 2 * FAILOVER_BOUND_MS);
  t.is(await lasting(10_000, { waitMs: 3_000 }), 3_000);
  t.is(await lasting(10_000, { waitMs: 600_000 }), 10_000);
  t.is(await lasting(10_000, { try: true }), 10_000);
});

test('lock: when the servers stop responding in an open session, the call ends within the same time, with an unknown outcome', async (t) => {
  const lasting = async (options: LockOptions): Promise<number> => {
    const { clock, client, servers } = oneServer();
    await settled(clock, client.lock('first', { autoRenew: false }));
    servers.handlers.clear();
    const since = clock.now();
    await t.throwsAsync(settled(clock, client.lock('files', options)), { instanceOf: UnknownOutcomeError });
    return clock.now() - since;
  };
  t.is(await lasting({ waitMs: 50 }), 2 * FAILOVER_BOUND_MS);
  t.is(await lasting({ waitMs: 3_000 }), 3_000);
  t.is(await lasting({ waitMs: 600_000 }), 10_000);
  t.is(await lasting({ try: true }), 10_000);
});

test('lock: an ACK that arrives after waitMs does not prolong the wait', async (t) => {
  const { clock, client } = oneServer(
    {
      acquire: (_request, reply) => void (clock.now() < since + 1_100 && reply(ack)),
      'cancel-acquire': () => {},
    },
    { timeoutMs: 2_000 },
  );
  const since = clock.now();
  const waiting = client.lock('files', { waitMs: 1_000 });
  await t.throwsAsync(settled(clock, waiting, 4_000), { instanceOf: UnknownOutcomeError });
});

test('lock: if the client cannot confirm a grant, the caller waits not much longer than waitMs', async (t) => {
  const { clock, client } = oneServer({ acquire: answer(5, 2_000, 0), renew: () => {} });
  await settled(clock, client.kv.put('k', 'v'));
  const since = clock.now();
  await t.throwsAsync(settled(clock, client.lock('files', { waitMs: 50 })), {
    instanceOf: UnknownOutcomeError,
  });
  t.true(clock.now() - since < 2 * FAILOVER_BOUND_MS + 100);
});

test('lock: if the session ends while the client confirms a grant after waitMs, the caller gets wait-cancelled', async (t) => {
  const { clock, client, servers } = oneServer({
    acquire: (_request, reply) => void clock.after(900, () => reply(answer(5, 2_000, 0))),
    renew: () => {},
    append: ({ session }, reply) => reply(session === 1 ? refused(7, 'session-unknown') : answer(1)),
  });
  const waiting = client.lock('files', { waitMs: 1_000 });
  const refusal = t.throwsAsync(waiting, { instanceOf: RefusedError });
  await pass(clock, 1_100);
  t.true(servers.of('renew').length > 0, 'the grant names no attempt');
  await settled(clock, client.append('log', 'x'));
  t.is((await settled(clock, refusal))?.reason, 'wait-cancelled');
});

test('lock: if the session ends before a grant is confirmed, the client acquires again in a new session', async (t) => {
  const { clock, client, servers } = oneServer({
    acquire: ({ session, attempt }, reply) => reply(answer(4 + session, 2_000, session === 1 ? 0 : attempt)),
    renew: () => {},
    append: ({ session }, reply) => reply(session === 1 ? refused(7, 'session-unknown') : answer(1)),
  });
  const waiting = client.lock('files');
  await pass(clock, 100);
  t.true(servers.of('renew').length > 0, 'the grant names no attempt');
  await settled(clock, client.append('log', 'x'));
  t.is((await settled(clock, waiting)).token, 6);
});

test('locks: every lock() call uses its own owner', async (t) => {
  const { clock, servers, client } = oneServer();
  await settled(clock, Promise.all([client.lock('a'), client.lock('b')]));
  const owners = servers
    .of('acquire')
    .map(({ request: { body } }) => (body as never as { operation: { owner: number } }).operation.owner);
  t.deepEqual(owners, [1, 2]);
  await flush();
});

test('lock: an abort while the servers are unresponsive rejects at once, and the client releases a later grant', async (t) => {
  let isUp = false;
  let token = 4;
  const acquire: Handler = (_request, reply) => (isUp ? reply(answer(++token, 60_000)) : undefined);
  const { clock, servers, client } = oneServer({ acquire });
  const stop = new AbortController();
  const waiting = client.lock('a', { signal: stop.signal, ttlMs: 60_000 });
  await pass(clock, 100);
  const abortedAt = clock.now();
  stop.abort(new Error('enough'));
  await t.throwsAsync(waiting, { message: 'enough' });
  t.is(clock.now(), abortedAt);
  isUp = true;
  await pass(clock, 5_000);
  t.is(servers.of('release').length, 1);
});

test('lock: when an abort races the grant, either the caller gets the lock or the client releases it', async (t) => {
  const outcomes = new Set<boolean>();
  for (let turns = 0; turns < 16; turns++) {
    const { clock, client, servers } = oneServer();
    await settled(clock, client.kv.put('k', 'v'));
    const stop = new AbortController();
    const deliver = servers.deliver.bind(servers);
    servers.deliver = (...message) => {
      deliver(...message);
      let left = turns;
      const turn = (): void => (left-- > 0 ? queueMicrotask(turn) : stop.abort());
      turn();
    };
    const lock = await settled(
      clock,
      client.lock('files', { signal: stop.signal }).catch(() => null),
    );
    await pass(clock, 100);
    t.is(servers.of('release').length, lock === null ? 1 : 0, `after ${turns} turns`);
    outcomes.add(lock === null);
  }
  t.is(outcomes.size, 2);
});

test('lock: if the grant arrives while the client closes, the call fails and the client closes the session', async (t) => {
  for (const grantAttempt of [1, 0]) {
    const replies: (() => void)[] = [];
    const { clock, servers, client } = oneServer({
      acquire: (_request, reply) => replies.push(() => reply(answer(5, 2_000, grantAttempt))),
      // close() waits for requests in flight before it closes the session.
      append: (_request, reply) => replies.push(() => reply(answer(0))),
    });
    const locking = t.throwsAsync(client.lock('files'), {
      instanceOf: UsageError,
      message: /client is closed/,
    });
    const appending = client.append('open', 'x');
    await pass(clock, 10);
    const closing = client.close();
    replies[0]?.();
    await pass(clock, 10);
    replies[1]?.();
    await settled(clock, Promise.all([locking, appending, closing]));
    t.is(servers.of('close-session').length, 1);
    t.is(clock.timers, 0);
  }
});

test('lock: the client releases a grant that arrives after the caller gave up, and keeps trying through an outage', async (t) => {
  let isGranting = false;
  let isReleasing = false;
  let released = 0;
  const { clock, client } = oneServer({
    acquire: (request, reply) => (isGranting ? reply(answer(5, 3_600_000, request.attempt)) : undefined),
    release: (_request, reply) => {
      if (!isReleasing) return;
      released++;
      reply(answer(0));
    },
  });
  const waiting = client.lock('files', { ttlMs: 3_600_000 });
  await t.throwsAsync(settled(clock, waiting), { instanceOf: UnknownOutcomeError });
  isGranting = true;
  await pass(clock, 15_000, 10);
  isReleasing = true;
  await pass(clock, 15_000, 10);
  t.is(released, 1);
  await settled(clock, client.close());
  t.is(clock.timers, 0);
});
