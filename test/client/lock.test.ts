// A held lock: its deadline, its renewals, its loss and its release.

import test from 'ava';
import { LockLostError, RefusedError, UnknownOutcomeError, UsageError } from '#core/base/errors.ts';
import { CLOCK_DRIFT_MAX, REQUESTS_IN_FLIGHT_MAX } from '#core/base/limits.ts';
import type { Client } from '#core/client/client.ts';
import type { LockHandle } from '#core/client/lock/lock.ts';
import type { LockOptions } from '#core/client/options/types.ts';
import { encodeResponse } from '#core/wire/client-codec.ts';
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
  type Sent,
  scene,
  settled,
  willing,
} from '../support/fake-servers.ts';
import type { ManualClock } from '../support/manual-clock.ts';

const SHARE = 1 - CLOCK_DRIFT_MAX;
const hold = (clock: ManualClock, client: Client, options?: LockOptions): Promise<LockHandle> =>
  settled(clock, client.lock('files', options));
const renewed = (confirmedAttempt: number): ResponseBody => ({
  type: 'renewed',
  ttlMs: 2_000,
  confirmedAttempt,
});

test('LockHandle: the deadline counts from the send time of the attempt that the grant names', async (t) => {
  const { clock, servers, client } = oneServer({
    // The first attempt is lost; the grant names the second, which was the first that the leader saw.
    acquire: (request, reply) => (request.attempt === 1 ? undefined : reply(answer(5, 2_000, 2))),
  });
  const lock = await hold(clock, client);
  const second = servers.of('acquire')[1];
  t.is(lock.deadline, (second?.at ?? 0) + 2_000 * SHARE);
  t.true(lock.held);
});

test('LockHandle: if the grant names the first attempt, the deadline counts from that attempt however late the response is', async (t) => {
  const { clock, servers, client } = oneServer({
    acquire: (request, reply) => (request.attempt < 3 ? undefined : reply(answer(5, 2_000, 1))),
  });
  const lock = await hold(clock, client);
  t.is(lock.deadline, (servers.of('acquire')[0]?.at ?? 0) + 2_000 * SHARE);
});

test('LockHandle: if the grant names no attempt, the client renews before it returns the lock to the caller', async (t) => {
  const { clock, servers, client } = oneServer({ acquire: answer(5, 2_000, 0) });
  const lock = await hold(clock, client);
  t.is(servers.of('renew').length, 1);
  t.is(lock.deadline, (servers.of('renew')[0]?.at ?? 0) + 2_000 * SHARE);
});

test('LockHandle: the client first renews a grant that arrives near its deadline, and acquires again if that is refused', async (t) => {
  const { clock, servers, client } = oneServer({
    acquire: (request, reply) => {
      if (request.sequence > 1) reply(answer(6, 2_000, request.attempt));
      else if (request.attempt > 1) reply({ type: 'ack' });
      else clock.after(1_980, () => reply(answer(5, 2_000, 1)));
    },
    renew: (request, reply) => {
      const { body } = request;
      if (body.type === 'renew' && body.token === 5) reply(refused(2, 'token-not-current'));
    },
  });
  const lock = await hold(clock, client);
  t.is(lock.token, 6);
  t.is(servers.of('renew').length, 1);
  t.deepEqual([...new Set(servers.of('acquire').map(({ request }) => request.sequence))], [1, 2]);
});

test('LockHandle: renews every quarter of its ttl, and each renewal moves the deadline', async (t) => {
  const { clock, servers, client } = oneServer();
  const lock = await hold(clock, client);
  const acquiredAt = servers.of('acquire')[0]?.at ?? 0;
  const deadlines: number[] = [];
  lock.onRenewed((deadline) => deadlines.push(deadline));
  await pass(clock, 2_600);
  const sent = servers.of('renew').map(({ at }) => at);
  t.deepEqual(
    sent.map((at) => at - acquiredAt),
    [500, 1_000, 1_500, 2_000, 2_500],
  );
  t.deepEqual(
    deadlines,
    sent.map((at) => at + 2_000 * SHARE),
  );
  t.true(lock.held);
});

test('LockHandle: the client retransmits a renewal, and counts the deadline from the attempt that the leader confirms', async (t) => {
  const { clock, servers, client } = oneServer({
    // The server responds to the third attempt, and confirms that the second arrived before its heartbeat round.
    renew: (request, reply) => (request.attempt === 3 ? reply(renewed(2)) : undefined),
  });
  const lock = await hold(clock, client);
  await pass(clock, 600);
  const sent = servers.of('renew').filter(({ request }) => request.attempt <= 3);
  t.is(sent.length, 3);
  t.is(lock.deadline, (sent[1]?.at ?? 0) + 2_000 * SHARE);
});

test('LockHandle: without a confirmed renewal, the client aborts the signal at the deadline and releases the lock', async (t) => {
  const { clock, servers, client } = oneServer({ renew: () => {} });
  const lock = await hold(clock, client);
  const { deadline } = lock;
  let abortedAt = 0;
  lock.signal.addEventListener('abort', () => {
    abortedAt = clock.now();
  });
  clock.advance(deadline - clock.now() - 0.001);
  t.true(lock.held);
  await flush();
  await pass(clock, 10);
  t.false(lock.held);
  t.is(abortedAt, deadline);
  t.true(lock.signal.reason instanceof LockLostError);
  t.is(servers.of('release').length, 1);
  await t.throwsAsync(client.append('log', 'x', { lock }), { instanceOf: LockLostError });
  t.is(servers.of('append').length, 0);
});

test('LockHandle: after many renewals, the signal aborts at the deadline that the last renewal set', async (t) => {
  const { clock, servers, client } = oneServer();
  const lock = await hold(clock, client);
  const { signal } = lock;
  await pass(clock, 10_000);
  t.true(lock.held);
  servers.handlers.clear();
  await pass(clock, Math.ceil(lock.remainingMs) - 1);
  t.false(signal.aborted);
  await pass(clock, 2);
  t.true(signal.aborted);
});

test('LockHandle: a renewal that was confirmed while the process was paused counts, even after the old deadline', async (t) => {
  const { clock, servers, client } = oneServer({ renew: () => {} });
  const lock = await hold(clock, client);
  await pass(clock, 510);
  const [first] = servers.of('renew') as [Sent];
  const { request, attempt } = first.request;
  // When a process resumes, it runs its timers, then reads its socket, then runs what the timers deferred.
  clock.soon = (callback) => {
    servers.deliver(encodeResponse({ request, attempt, body: renewed(attempt) }), A);
    void flush().then(callback);
  };
  clock.advance(lock.deadline - clock.now());
  await flush();
  await flush();
  t.false(lock.signal.aborted);
  t.is(lock.deadline, first.at + 2_000 * SHARE);
  t.true(lock.held);
});

test('LockHandle: if the deadline passed while the process was stopped, the next use of the lock notices the loss', async (t) => {
  const { clock, servers, client } = oneServer();
  const lock = await hold(clock, client);
  // The clock jumps, so no timer has run yet when the caller continues.
  const { now } = clock;
  clock.now = () => now.call(clock) + 5_000;
  t.false(lock.held);
  t.is(lock.remainingMs, 0);
  await t.throwsAsync(client.append('log', 'x', { lock }), { instanceOf: LockLostError });
  t.true(lock.signal.aborted);
  t.is(servers.of('append').length, 0);
});

test('LockHandle: after the machine was suspended, the client renews at once, however long the lease is', async (t) => {
  const ttlMs = 3_600_000;
  let isOver = false;
  const { clock, servers, client } = oneServer({
    acquire: (request, reply) => reply(answer(5, ttlMs, request.attempt)),
    renew: (request, reply) => reply(isOver ? refused(2, 'token-not-current') : renewed(request.attempt)),
  });
  let sleptMs = 700;
  const sleepy = Object.assign(clock, { sleptMs: () => sleptMs });
  const lock = await hold(sleepy, client, { ttlMs });
  await pass(clock, 5_000);
  t.is(servers.of('renew').length, 0);
  sleptMs += 60_000;
  await pass(clock, 1_500);
  t.is(servers.of('renew').length, 1);
  t.true(lock.held, 'the leader was suspended too, or the lock had no waiter');
  await pass(clock, 5_000);
  t.is(servers.of('renew').length, 1);
  sleptMs += 2 * ttlMs;
  isOver = true;
  await pass(clock, 1_500);
  t.true(lock.signal.aborted);
});

for (const code of [2, 7] as const) {
  test(`LockHandle: the lock is lost when a renewal is refused with code ${code}`, async (t) => {
    const reason = code === 2 ? 'token-not-current' : 'session-unknown';
    const { clock, servers, client } = oneServer({
      renew: (_request, reply) => reply(refused(code, reason)),
    });
    const lock = await hold(clock, client);
    await pass(clock, 510);
    t.true(lock.signal.aborted);
    t.false(lock.held);
    t.is(servers.of('release').length, 0);
    await t.throwsAsync(lock.release(), { instanceOf: LockLostError });
    // release() has reported the loss, so disposal does not throw.
    await lock[Symbol.asyncDispose]();
  });
}

test('LockHandle: after an append has reported the loss, release() reports it again but disposal does not', async (t) => {
  const { clock, client } = oneServer({ renew: () => {} });
  const lock = await hold(clock, client);
  await pass(clock, 2_000);
  await t.throwsAsync(client.append('log', 'x', { lock }), { instanceOf: LockLostError });
  await lock[Symbol.asyncDispose]();
  await t.throwsAsync(lock.release(), { instanceOf: LockLostError });
});

test('LockHandle: the client retries a renewal that is refused with code 5', async (t) => {
  let busy = true;
  const { clock, client } = oneServer({
    renew: (request, reply) => reply(busy ? refused(5, 'no-leader') : renewed(request.attempt)),
  });
  const lock = await hold(clock, client);
  await pass(clock, 1_200);
  t.true(lock.held);
  busy = false;
  await pass(clock, 2_000);
  t.true(lock.held);
});

test('LockHandle: with autoRenew false, the client never renews and the lock ends at its deadline', async (t) => {
  const { clock, servers, client } = oneServer();
  const lock = await hold(clock, client, { autoRenew: false });
  await pass(clock, 1_980);
  t.true(lock.held);
  await pass(clock, 20);
  t.true(lock.signal.aborted);
  t.is(servers.of('renew').length, 0);
});

test('LockHandle: the lock is lost when the server refuses the token of an append', async (t) => {
  const { clock, client } = oneServer({ append: noAnswer(2, 'token-not-current', 6) });
  const lock = await hold(clock, client);
  const error = await t.throwsAsync(settled(clock, client.append('log', 'x', { lock })));
  t.true(error instanceof RefusedError && error instanceof LockLostError);
  t.true(lock.signal.aborted);
  // A block of `await using` would end with a SuppressedError if this threw as well.
  await lock[Symbol.asyncDispose]();
  await t.throwsAsync(client.append('log', 'y', { lock }), { instanceOf: LockLostError });
});

test('LockHandle: release() waits for the appends under the lock, and the client keeps renewing meanwhile', async (t) => {
  let reply: ((body: ResponseBody) => void) | null = null;
  const { clock, servers, client } = oneServer({
    append: (_request, answerLater) => {
      reply = answerLater;
      answerLater({ type: 'ack' });
    },
  });
  const lock = await hold(clock, client);
  const appending = client.append('log', 'x', { lock });
  await pass(clock, 5);
  const releasing = lock.release();
  t.is(lock.release(), releasing);
  t.false(lock.held);
  await t.throwsAsync(client.append('log', 'y', { lock }), { instanceOf: UsageError });
  await pass(clock, 3_000);
  t.is(servers.of('release').length, 0);
  t.true(servers.of('renew').length >= 5);
  (reply as unknown as (body: ResponseBody) => void)(answer(1));
  await settled(clock, Promise.all([appending, releasing]));
  t.is(servers.of('release').length, 1);
  const renewals = servers.of('renew').length;
  await pass(clock, 3_000);
  t.is(servers.of('renew').length, renewals);
  t.false(lock.signal.aborted);
  await lock.release();
  t.is(servers.of('release').length, 1);
});

for (const end of ['release', 'close'] as const) {
  test(`LockHandle: ${end} waits for appends that are queued for a session`, async (t) => {
    const { clock, servers, client } = oneServer();
    const lock = await hold(clock, client);
    const appending = Array.from({ length: 60 }, (_, number) => client.append(`log${number}`, 'x', { lock }));
    const ending = end === 'release' ? lock.release() : client.close();
    await settled(clock, Promise.all([...appending, ending]));
    t.is(servers.of('append').length, 60);
    const firstEnd = servers.of(end === 'release' ? 'release' : 'close-session')[0]?.at ?? 0;
    t.true(servers.of('append').every(({ at }) => at < firstEnd));
  });
}

test('LockHandle: if the lock is lost while release() waits for an append, the client sends no release', async (t) => {
  const { clock, servers, client } = oneServer({
    append: (request, reply) => {
      if (request.attempt === 1) reply({ type: 'ack' });
      else clock.after(1_000, () => reply(noAnswer(2, 'token-not-current', 6)));
    },
    renew: refused(2, 'token-not-current'),
  });
  const lock = await hold(clock, client);
  const appending = t.throwsAsync(client.append('log', 'x', { lock }), { instanceOf: RefusedError });
  await pass(clock, 5);
  const releasing = t.throwsAsync(lock.release(), { instanceOf: LockLostError });
  await settled(clock, Promise.all([appending, releasing]));
  t.is(servers.of('release').length, 0);
});

test('LockHandle: once the lock is lost, the client does not send the appends that are still queued', async (t) => {
  const held: (() => void)[] = [];
  const { clock, servers, client } = oneServer({
    append: ({ attempt, sequence }, reply) => {
      if (attempt === 1) held.push(() => reply(answer(sequence)));
      else reply({ type: 'ack' });
    },
    renew: refused(2, 'token-not-current'),
  });
  const lock = await hold(clock, client);
  const count = REQUESTS_IN_FLIGHT_MAX + 4;
  const appending = Promise.allSettled(
    Array.from({ length: count }, (_, at) => client.append(`log${at}`, 'x', { lock })),
  );
  await pass(clock, 1_000);
  t.true(lock.signal.aborted);
  const sent = held.length;
  t.true(sent < count);
  for (const reply of held) reply();
  const outcomes = await settled(clock, appending);
  t.is(held.length, sent);
  const lost = outcomes.filter((one) => one.status === 'rejected' && one.reason instanceof LockLostError);
  t.is(lost.length, count - sent);
  t.is(servers.of('open-session').length, 1);
});

test('LockHandle: release() throws LockLostError when the server refuses the release', async (t) => {
  const { clock, client } = oneServer({ release: noAnswer(2, 'token-not-current', 9) });
  const lock = await hold(clock, client);
  const error = await t.throwsAsync(settled(clock, lock.release()), { instanceOf: LockLostError });
  t.regex(
    (error as Error).message,
    /token 5 is no longer the holder of lock "files" \(the current token is 9\)/,
  );
  await lock.release();
});

test('LockHandle: an unanswered release has an unknown outcome, and the lock no longer counts as held', async (t) => {
  const { clock, client } = oneServer({ release: () => {} }, { timeoutMs: 500 });
  const lock = await hold(clock, client);
  await t.throwsAsync(settled(clock, lock.release()), { instanceOf: UnknownOutcomeError });
  t.false(lock.held);
});

test('LockHandle: reenter() acquires with the same owner, and each hold needs its own release', async (t) => {
  let depth = 0;
  const { clock, servers, client } = oneServer({
    acquire: (request, reply) => {
      depth++;
      reply(answer(5, 2_000, request.attempt));
    },
    release: (_request, reply) => reply(answer(--depth)),
  });
  const lock = await hold(clock, client);
  t.is(await settled(clock, lock.reenter({ shared: true })), lock);
  t.is(lock.depth, 2);
  const owners = servers
    .of('acquire')
    .map(({ request: { body } }) =>
      body.type === 'operation' && body.operation.type === 'acquire'
        ? [body.operation.owner, body.operation.mode]
        : null,
    );
  t.deepEqual(owners, [
    [1, 'exclusive'],
    [1, 'shared'],
  ]);
  await settled(clock, lock.release());
  t.true(lock.held);
  t.is(lock.depth, 1);
  await settled(clock, lock[Symbol.asyncDispose]());
  t.false(lock.held);
  t.is(depth, 0);
  await t.throwsAsync(lock.reenter(), { instanceOf: UsageError });
});

test('LockHandle: a shared holder that re-enters as exclusive is refused, and gets no shared entry instead', async (t) => {
  const { clock, client } = oneServer({
    acquire: ({ attempt, body }, reply) => {
      const isExclusive = JSON.stringify(body).includes('"exclusive"');
      reply(isExclusive ? noAnswer(4, 'shared-holder-asks-exclusive') : answer(5, 2_000, attempt));
    },
  });
  const lock = await hold(clock, client, { shared: true });
  for (let count = 0; count < 2; count++) {
    const requested = count % 2 === 0 ? { shared: false } : ({ mode: 'exclusive' } as const);
    await t.throwsAsync(settled(clock, lock.reenter(requested)), { instanceOf: RefusedError });
  }
  t.is(lock.depth, 1);
  t.is(await settled(clock, lock.reenter()), lock);
  t.is(lock.depth, 2);
});

test('LockHandle: a release during a re-entry releases both entries, and reports no loss', async (t) => {
  let depth = 0;
  const { clock, client } = oneServer({
    acquire: (request, reply) => {
      depth++;
      reply(answer(5, 2_000, request.attempt));
    },
    release: (_request, reply) => reply(depth === 0 ? noAnswer(2, 'token-not-current') : answer(--depth)),
  });
  const lock = await hold(clock, client);
  const entering = t.throwsAsync(lock.reenter(), { instanceOf: UsageError });
  await settled(clock, Promise.all([lock.release(), entering]));
  t.is(depth, 0);
});

test('LockHandle: when two releases overlap and the first is delayed, neither reports a loss', async (t) => {
  let depth = 0;
  const { clock, servers, client } = oneServer({
    acquire: (request, reply) => {
      depth++;
      reply(answer(5, 2_000, request.attempt));
    },
    release: (request, reply) => {
      if (request.attempt === 1 && servers.of('release').length === 1) return;
      reply(depth === 0 ? noAnswer(2, 'token-not-current') : answer(--depth));
    },
  });
  const lock = await hold(clock, client);
  await settled(clock, lock.reenter());
  const first = lock.release();
  await pass(clock, 2);
  await settled(clock, Promise.all([first, lock.release()]));
  t.is(depth, 0);
});

test('LockHandle: a re-entry that is granted another token means that the lock was lost', async (t) => {
  let token = 4;
  const { clock, servers, client } = oneServer({
    acquire: (request, reply) => reply(answer(++token, 2_000, request.attempt)),
  });
  const lock = await hold(clock, client);
  await t.throwsAsync(settled(clock, lock.reenter()), { instanceOf: LockLostError });
  t.true(lock.signal.aborted);
  await pass(clock, 5);
  const released = servers
    .of('release')
    .map(({ request: { body } }) => (body as never as { operation: { token: number } }).operation.token);
  t.deepEqual(released, [6]);
});

test('LockHandle: the client releases a re-entry that the server grants long after the lock was released', async (t) => {
  let isOut = true;
  const acquire: Handler = ({ attempt, body }, reply) => {
    if (!JSON.stringify(body).includes('"wait":false')) reply(answer(5, 2_000, attempt));
    else if (!isOut) reply(answer(9, 2_000, attempt));
  };
  const { clock, servers, client } = oneServer({ acquire }, { timeoutMs: 1_000 });
  const lock = await hold(clock, client);
  await t.throwsAsync(settled(clock, lock.reenter()), { instanceOf: UnknownOutcomeError });
  await settled(clock, lock.release());
  isOut = false;
  await pass(clock, 3_000);
  const released = servers.of('release').map(({ request }) => JSON.stringify(request.body));
  t.is(released.length, 2);
  t.true(released[1]?.includes('"token":9'));
});

for (const end of ['left', 'lost'] as const) {
  test(`LockHandle: the client releases late re-entries, even after the lock was ${end}`, async (t) => {
    let isOut = true;
    const acquire: Handler = ({ attempt, body }, reply) => {
      if (!JSON.stringify(body).includes('"wait":false')) reply(answer(5, 2_000, attempt));
      else if (!isOut) reply(answer(9, 2_000, attempt));
    };
    const renew: Handler = (_request, reply) => reply(refused(2, 'lease-ended'));
    const handlers = { acquire, ...(end === 'lost' ? { renew } : {}) };
    const { clock, servers, client } = oneServer(handlers, { timeoutMs: 1_000 });
    const lock = await hold(clock, client);
    const entries = Promise.allSettled([lock.reenter(), lock.reenter(), lock.reenter()]);
    await settled(clock, entries);
    if (end === 'left') await settled(clock, lock.release());
    isOut = false;
    await pass(clock, 3_000);
    const released = servers.of('release').map(({ request }) => JSON.stringify(request.body));
    t.is(released.filter((body) => body.includes('"token":9')).length, 3);
  });
}

test('LockHandle: closing the client ends it without a loss', async (t) => {
  const { clock, client } = oneServer();
  const lock = await hold(clock, client);
  await settled(clock, client.close());
  t.false(lock.held);
  t.true(lock.signal.aborted);
  await lock[Symbol.asyncDispose]();
  t.is(clock.timers, 0);
});

test('LockHandle: a release that waits for its appends succeeds even if the client is closed meanwhile', async (t) => {
  const { clock, servers, client } = oneServer({
    append: (_request, reply) => void clock.after(100, () => reply(answer(3))),
  });
  const lock = await hold(clock, client);
  const appending = client.append('log', 'x', { lock });
  const releasing = lock.release();
  const closing = client.close();
  await t.notThrowsAsync(settled(clock, Promise.all([appending, releasing, closing])));
  t.is(servers.of('close-session').length, 1);
});

test('LockHandle: a release succeeds while the client closes, even if the server still counts a late re-entry', async (t) => {
  const { clock, client } = scene({
    // The server already counts a re-entry whose response has not arrived.
    [A]: willing({ release: (_request, reply) => reply(answer(1)) }),
  });
  const lock = await hold(clock, client);
  const releasing = lock.release();
  await t.notThrowsAsync(settled(clock, Promise.all([releasing, client.close()])));
});

test('LockHandle: the client retries a release that was lost in an outage until a server responds', async (t) => {
  let isOut = true;
  let answered = 0;
  const numbers = new Set<number>();
  const { clock, servers, client } = oneServer({
    release: (request, reply) => {
      numbers.add(request.sequence);
      if (isOut) return;
      answered++;
      reply(answer(0));
    },
  });
  const lock = await hold(clock, client, { ttlMs: 3_600_000 });
  await t.throwsAsync(settled(clock, lock.release()), { instanceOf: UnknownOutcomeError });
  t.false(lock.held);
  await pass(clock, 15_000, 10);
  isOut = false;
  await pass(clock, 30_000, 10);
  t.deepEqual([answered, numbers.size], [1, 1]);
  await settled(clock, client.append('log', 'x'));
  const last = servers.of('append')[0]?.request;
  t.like(last?.body, { slot: 0 }, 'its slot is free again');
  await settled(clock, client.close());
});
