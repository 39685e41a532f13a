// The retry policy: when and where the client retries a request, and what each outcome means.

import test from 'ava';
import { type BrambleError, RefusedError, UnknownOutcomeError, UnreachableError } from '#core/base/errors.ts';
import { NO_LEADER_CONSTANT_RETRIES, RECORD_BYTES_MAX, SENT_TIMES_KEPT } from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import { Channel } from '#core/client/request/channel.ts';
import { Exchange, type ExchangeOptions } from '#core/client/request/exchange.ts';
import { LeaderTracker } from '#core/client/request/leader-tracker.ts';
import type { Operation } from '#core/state-machine/commands.ts';
import { encodeResponse } from '#core/wire/client-codec.ts';
import type { ResponseBody } from '#core/wire/client-messages.ts';
import {
  A,
  answer,
  B,
  C,
  FakeServers,
  flush,
  noAnswer,
  oneServer,
  pass,
  refused,
  type Scene,
  type Sent,
  scene,
  settled,
  willing,
} from '../support/fake-servers.ts';
import { ManualClock } from '../support/manual-clock.ts';

const gaps = (sent: readonly { at: number }[]): number[] =>
  sent.slice(1).map(({ at }, index) => at - (sent[index] as { at: number }).at);

test('Exchange: the client retransmits an unanswered request twice at the same interval, and then doubles the interval', async (t) => {
  const { clock, servers, client } = oneServer({
    append: (request, reply) => {
      if (request.attempt === 4) reply(answer(1));
    },
  });
  await settled(clock, client.append('log', 'x'));
  const sent = servers.of('append');
  t.deepEqual(
    sent.map(({ request }) => [request.attempt, request.sequence]),
    [1, 2, 3, 4].map((attempt) => [attempt, 1]),
  );
  t.is(new Set(sent.map(({ request }) => request.request)).size, 1);
  const [first, second, third] = gaps(sent) as [number, number, number];
  // The round trip is 2 ms, so the timeout is its floor of 20 ms, with up to a tenth of jitter.
  for (const [gap, timeout] of [
    [first, 20],
    [second, 20],
    [third, 40],
  ] as const) {
    t.true(gap >= timeout && gap <= timeout * 1.1, `${gap} ms where ${timeout} are due`);
  }
});

test('Exchange: when the leader responds late after an outage, the next request goes to it at once', async (t) => {
  const silent = () => {};
  const handlers = { [A]: willing({ append: silent, 'keep-alive': silent }), [B]: silent, [C]: silent };
  const { clock, servers, client } = scene(handlers, { servers: [A, B, C] });
  const first = client.append('log', 'x');
  const requested = () => servers.of('append');
  // The client has rotated through all servers more than once, and its current server is not the leader.
  while (requested().filter(({ to }) => to === C).length < 2 && clock.now() < 9_000) await pass(clock, 10);
  t.is(requested().at(-1)?.to, C);
  servers.respond(requested()[0] as Sent, answer(1));
  await settled(clock, first);
  const before = requested().length;
  client.append('log', 'y').catch(() => {});
  await pass(clock, 1);
  t.is(requested()[before]?.to, A);
});

test('Exchange: after an ACK the client waits longer before it retransmits', async (t) => {
  const { clock, servers, client } = oneServer({
    append: (request, reply) => reply(request.attempt < 3 ? { type: 'ack' } : answer(1)),
  });
  await settled(clock, client.append('log', 'x'));
  for (const gap of gaps(servers.of('append'))) t.true(gap >= 80 && gap <= 92, `${gap} ms`);
});

test('Exchange: a large request that stays pending is retransmitted ever more rarely', async (t) => {
  const { clock, servers, client } = oneServer({ append: { type: 'ack' } });
  client.append('log', new Uint8Array(65_536)).catch(() => {});
  await pass(clock, 9_000, 10);
  t.true(servers.of('append').length < 20, `${servers.of('append').length} attempts`);
});

test('Exchange: the client accepts a response to an earlier attempt, but ignores one with an unknown number or a wrong type', async (t) => {
  const { clock, servers, client } = oneServer({ append: () => {} });
  const appending = client.append('log', 'x');
  await pass(clock, 100);
  const sent = servers.of('append');
  t.true(sent.length >= 3);
  const [first] = sent as [(typeof sent)[0]];
  servers.respond(first, answer(9), 99);
  servers.respond(first, answer(9), 0);
  servers.respond(first, { type: 'pong', node: 'n1' });
  servers.deliver(encodeResponse({ request: 12_345, attempt: 1, body: answer(9) }), A);
  servers.deliver(new Uint8Array([1, 2, 3]), A);
  await pass(clock, 5);
  servers.respond(first, answer(4));
  t.deepEqual(await settled(clock, appending), { offset: 4 });
});

test('Exchange: after three unanswered attempts the client moves to the next server, which may have restarted', async (t) => {
  const { clock, servers, client } = scene(
    {
      [A]: willing({ append: (request, reply) => (request.sequence === 1 ? reply(answer(1)) : undefined) }),
      [B]: willing({ append: (_request, reply) => reply(answer(2)) }),
    },
    { servers: [A, B] },
  );
  await settled(clock, client.append('log', 'x'));
  t.deepEqual(await settled(clock, client.append('log', 'y')), { offset: 2 });
  t.deepEqual(
    servers.of('append').map(({ to }) => to),
    [A, A, A, A, B],
  );
  t.deepEqual([...new Set(servers.suspected)], [B]);
  // From now on the client uses the server that responded.
  await settled(clock, client.append('log', 'z'));
  t.is(servers.of('append').at(-1)?.to, B);
});

test('Exchange: after not-leader the client sends the request to the leader at once, with the same sequence number', async (t) => {
  const { clock, servers, client } = scene(
    {
      [A]: willing({ append: (_request, reply) => reply(refused(5, 'not-leader', C)) }),
      [C]: willing(),
    },
    { servers: [A, B, C] },
  );
  await settled(clock, client.append('log', 'x'));
  const sent = servers.of('append');
  t.deepEqual(
    sent.map(({ to, request }) => [to, request.attempt, request.sequence]),
    [
      [A, 1, 1],
      [C, 2, 1],
    ],
  );
  t.deepEqual(gaps(sent), [2]);
});

test('Exchange: the client polls the servers that name an unresponsive leader in turn, and soon learns of the new leader', async (t) => {
  const { clock, servers, client } = scene({ [A]: willing(), [C]: willing() }, { servers: [A, B, C] });
  await settled(clock, client.append('log', 'x'));
  const diedAt = clock.now();
  servers.handlers.delete(A);
  const noticed = (): boolean => clock.now() >= diedAt + 200;
  servers.handlers.set(
    B,
    willing({ append: (_request, reply) => reply(refused(5, 'not-leader', noticed() ? C : A)) }),
  );
  const leading = servers.handlers.get(C)!;
  servers.handlers.set(C, (request, reply, sent) =>
    noticed() ? leading(request, reply, sent) : reply(refused(5, 'not-leader', A)),
  );
  await settled(clock, client.append('log', 'y'));
  const requested = servers.of('append').filter(({ at }) => at > diedAt);
  t.deepEqual(
    requested.slice(2, 7).map(({ to }) => to),
    [B, C, B, C, B],
    'the unresponsive leader has just got a handshake, and the client does not wait for it',
  );
  t.is(requested.at(-1)?.to, C);
  t.true(clock.now() - diedAt < 400, `${clock.now() - diedAt} ms`);
});

test('Exchange: the client backs off between attempts when servers name each other as leader', async (t) => {
  const { clock, servers, client } = scene(
    {
      [A]: willing({ append: (_request, reply) => reply(refused(5, 'not-leader', B)) }),
      [B]: willing({ append: (_request, reply) => reply(refused(5, 'not-leader', A)) }),
    },
    { servers: [A, B], timeoutMs: 3_000 },
  );
  const error = await t.throwsAsync(settled(clock, client.append('log', 'x')), {
    instanceOf: UnreachableError,
  });
  t.regex((error as Error).message, /no server that responded is the leader.*the request was not executed/s);
  // Each retry follows two redirects. After the constant delay, fewer than 20 retries fit into the timeout.
  t.true(servers.of('append').length < 3 * (NO_LEADER_CONSTANT_RETRIES + 20));
});

test('Exchange: after no-leader the client retries until its timeout, and then reports that the request was not executed', async (t) => {
  const { clock, servers, client } = oneServer({ append: refused(5, 'no-leader') });
  const error = await t.throwsAsync(settled(clock, client.append('log', 'x')), {
    instanceOf: UnreachableError,
  });
  t.true((error as BrambleError).definite);
  t.true(servers.of('append').length > 10);
  t.is(new Set(servers.of('append').map(({ request }) => request.sequence)).size, 1);
});

test('Exchange: the client retries slowly while a server’s disk stalls, and reports the stall only at the timeout', async (t) => {
  let behind = true;
  const { clock, servers, client } = oneServer({
    append: (request, reply) => reply(behind ? refused(5, 'disk-stalled') : answer(request.sequence)),
  });
  const slowed = client.append('log', 'x');
  await pass(clock, 500);
  const requested = servers.of('append').length;
  t.true(requested > 1 && requested < 20, `${requested} requests`);
  behind = false;
  t.deepEqual(await settled(clock, slowed), { offset: 1 });
  behind = true;
  const error = await t.throwsAsync(settled(clock, client.append('log', 'y')), { instanceOf: RefusedError });
  t.is((error as RefusedError).reason, 'disk-stalled');
  t.true((error as RefusedError).definite);
});

test('Exchange: the outcome is unknown if one attempt got no response, even though the later ones were refused', async (t) => {
  const { clock, client } = oneServer({
    // The first attempt may be in the log of a leader that is cut off. The server that responds now does not know of
    // it.
    append: (request, reply) => (request.attempt === 1 ? undefined : reply(refused(5, 'disk-full'))),
  });
  const error = await t.throwsAsync(settled(clock, client.append('log', 'x')), {
    instanceOf: UnknownOutcomeError,
  });
  t.false((error as BrambleError).definite);
});

test('Exchange: the outcome stays unknown when a refusal arrives for an attempt that the client has already forgotten', async (t) => {
  let refuseFirst = (): void => {};
  const { clock, servers, client } = oneServer(
    {
      append: ({ attempt }, reply) => {
        if (attempt === 1) refuseFirst = () => reply(refused(5, 'queue-full'));
        else reply(refused(5, 'queue-full'));
      },
    },
    { timeoutMs: 30_000 },
  );
  const appending = client.append('log', 'x');
  appending.catch(() => {});
  await pass(clock, 20_000, 10);
  t.true(servers.of('append').length > SENT_TIMES_KEPT);
  refuseFirst();
  await t.throwsAsync(settled(clock, appending), { instanceOf: UnknownOutcomeError });
});

test('Exchange: remembers the send times of its newest attempts only', (t) => {
  const clock = new ManualClock();
  const endpoint = new FakeServers(clock);
  const ports = new Channel({ clock, endpoint, entropy: new Prng(1), tracker: new LeaderTracker([A]) });
  const options: ExchangeOptions = {
    body: { type: 'ping' },
    timeoutMs: Number.POSITIVE_INFINITY,
  };
  const exchange = new Exchange(1, ports, options, () => {});
  clock.advance(300_000);
  const { sent } = endpoint;
  t.true(sent.length > 2 * SENT_TIMES_KEPT);
  const known = sent.map((_, index) => exchange.sentAt(index + 1));
  t.deepEqual(
    known,
    sent.map(({ at }, index) => (index < sent.length - SENT_TIMES_KEPT ? sent[0]?.at : at)),
  );
});

test('Exchange: if servers refuse every one of very many attempts, the client reports a definite refusal', async (t) => {
  const { clock, servers, client } = oneServer({ append: refused(5, 'queue-full') }, { timeoutMs: 20_000 });
  const appending = client.append('log', 'x');
  appending.catch(() => {});
  await pass(clock, 20_100, 10);
  t.true(servers.of('append').length > SENT_TIMES_KEPT);
  await t.throwsAsync(appending, { instanceOf: RefusedError });
});

test('Exchange: a refusal does not end the request while an earlier attempt may still get a response', async (t) => {
  const answers = [undefined, refused(5, 'disk-full'), answer(1)];
  const { clock, client } = oneServer({
    append: ({ attempt }, reply) => {
      const response = answers[attempt - 1];
      if (response !== undefined) reply(response);
    },
  });
  t.deepEqual(await settled(clock, client.append('log', 'x')), { offset: 1 });
});

test('Exchange: version-too-low is not definite after several attempts, because the version may have risen between them', async (t) => {
  let refuse = (): void => {};
  const { clock, client } = oneServer({
    fenced: ({ attempt }, reply) => {
      if (attempt === 1) refuse = () => reply(refused(4, 'version-too-low'));
      else refuse();
    },
  });
  const putting = client.kv.put('k', 'v', { token: { lock: 'files', token: 1 } });
  await t.throwsAsync(settled(clock, putting), { instanceOf: UnknownOutcomeError });
});

test('Exchange: a sequenced request that gets no response has an unknown outcome', async (t) => {
  const { clock, servers, client } = oneServer({ append: () => {} }, { timeoutMs: 1_000 });
  const started = clock.now();
  const error = await t.throwsAsync(settled(clock, client.append('log', 'x')), {
    instanceOf: UnknownOutcomeError,
  });
  t.regex(
    (error as Error).message,
    /^Cannot append to "log": no response within 1000 ms \(\d+ attempts, the last to /,
  );
  t.true(clock.now() - started <= 1_001);
  // The client has abandoned the request. It reuses the slot, so the server drops the request if it arrives late.
  await pass(clock, 1);
  client.append('log', 'y').catch(() => {});
  await pass(clock, 5);
  t.like(servers.of('append').at(-1)?.request, { sequence: 2, body: { slot: 0 } });
});

for (const reason of ['no-leader', 'disk-stalled'] as const) {
  test(`Exchange: once a server has acknowledged a request, later refusals leave its outcome unknown: ${reason}`, async (t) => {
    const { clock, client } = oneServer(
      {
        append: ({ attempt }, reply) => reply(attempt === 1 ? { type: 'ack' } : refused(5, reason)),
      },
      { timeoutMs: 1_000 },
    );
    await t.throwsAsync(settled(clock, client.append('log', 'x')), { instanceOf: UnknownOutcomeError });
  });
}

test('Exchange: an unanswered read fails with UnreachableError, because it changes nothing', async (t) => {
  const { clock, client } = oneServer({ 'kv-get': () => {} }, { timeoutMs: 500 });
  await t.throwsAsync(settled(clock, client.kv.get('k')), { instanceOf: UnreachableError });
});

test('Exchange: the client does not retransmit a message that is still being transferred', async (t) => {
  const { clock, servers, client } = oneServer({ append: () => {} });
  servers.slowFromBytes = 100_000;
  const appending = client.append('log', new Uint8Array(200_000));
  appending.catch(() => {});
  await pass(clock, 1_000);
  t.is(servers.of('append').length, 1);
  servers.slow.shift()?.();
  // The transfer took one second, so the client waits two more seconds before it retransmits.
  await pass(clock, 1_900);
  t.is(servers.of('append').length, 1);
  await pass(clock, 200);
  t.is(servers.of('append').length, 2);
});

test('Exchange: the client retransmits a message whose transfer never ends', async (t) => {
  const { clock, servers, client } = oneServer({ append: () => {} });
  servers.slowFromBytes = 100_000;
  client.append('log', new Uint8Array(200_000)).catch(() => {});
  await pass(clock, 4_000);
  t.is(servers.of('append').length, 2);
});

test('Exchange: when a large message does not reach one server, the client sends it to the next before the timeout', async (t) => {
  const { clock, servers, client } = scene({ [A]: willing(), [B]: willing() }, { servers: [A, B] });
  await settled(clock, client.append('log', 'x'));
  await pass(clock, 1);
  servers.handlers.delete(A);
  servers.slowFromBytes = 100_000;
  await settled(clock, client.append('log', new Uint8Array(RECORD_BYTES_MAX)));
  t.deepEqual(
    servers.of('append').map(({ to }) => to),
    [A, A, B],
  );
});

test('Exchange: the client suspects a server that a large message does not reach, unless a probe finds another leader first', async (t) => {
  const handlers = { [A]: willing(), [B]: willing({ 'keep-alive': () => {} }) };
  const { clock, servers, client } = scene(handlers, { servers: [A, B] });
  await settled(clock, client.append('log', 'x'));
  await pass(clock, 1);
  servers.suspected.length = 0;
  servers.handlers.delete(A);
  servers.slowFromBytes = 100_000;
  await settled(clock, client.append('log', new Uint8Array(RECORD_BYTES_MAX)));
  t.deepEqual(
    servers.of('append').map(({ to }) => to),
    [A, A, B],
  );
  t.true(servers.suspected.includes(A));
});

test('Exchange: if the first attempt gets code 7, the client retries the request in a new session and the call succeeds', async (t) => {
  const { clock, servers, client } = oneServer({
    append: ({ session }, reply) => reply(session === 1 ? refused(7, 'session-unknown') : answer(1)),
  });
  t.deepEqual(await settled(clock, client.append('log', 'x')), { offset: 1 });
  t.deepEqual(
    servers.of('append').map(({ request }) => [request.session, request.sequence]),
    [
      [1, 1],
      [2, 1],
    ],
  );
});

test('Exchange: when one request gets code 7, the client does not retry another, unanswered request in the new session', async (t) => {
  const { clock, servers, client } = oneServer({
    append: (request, reply) => (request.session === 1 ? undefined : reply(answer(1))),
    'kv-put': ({ session }, reply) => reply(session === 1 ? refused(7, 'session-unknown') : answer(1)),
  });
  const appending = client.append('log', 'x');
  await pass(clock, 10);
  await settled(clock, client.kv.put('k', 'v'));
  await t.throwsAsync(settled(clock, appending), { instanceOf: UnknownOutcomeError });
  await pass(clock, 1_000);
  t.true(servers.of('append').every(({ request }) => request.session === 1));
});

test('Exchange: code 7 after an unanswered attempt means an unknown outcome', async (t) => {
  const { clock, client } = oneServer({
    append: (request, reply) => (request.attempt === 1 ? undefined : reply(noAnswer(7, 'session-unknown'))),
  });
  await t.throwsAsync(settled(clock, client.append('log', 'x')), { instanceOf: UnknownOutcomeError });
  await flush();
});

test('Exchange: the client suspects a server that does not respond, even if the timeout allowed only one attempt', async (t) => {
  const { clock, servers, client } = scene({ [A]: () => {} }, { servers: [A], timeoutMs: 50 });
  await t.throwsAsync(settled(clock, client.kv.get('key')), { instanceOf: UnreachableError });
  t.is(servers.of('kv-get').length, 1);
  t.deepEqual(servers.suspected, [A]);
});

test('Exchange: when a server has restarted, the client retransmits its open request at once', async (t) => {
  let isUp = true;
  const { clock, servers, client } = oneServer({
    append: (request, reply) => (isUp ? reply(answer(request.sequence)) : undefined),
  });
  await settled(clock, client.append('log', 'x'));
  isUp = false;
  const appending = client.append('log', 'y');
  await pass(clock, 3_000);
  const requested = servers.of('append').length;
  isUp = true;
  servers.found(A, true, false);
  await pass(clock, 5);
  t.is(servers.of('append').length, requested + 1);
  t.deepEqual(await appending, { offset: 2 });
});

/**
 * Makes `body` wait in the socket buffer as the response to the first request of `type` when that request times out.
 */
function answerLate({ clock, servers }: Scene, type: Operation['type'], body: ResponseBody): void {
  const soon = clock.soon.bind(clock);
  // The event loop reads the socket after the timers, and before the callbacks that the timers deferred.
  clock.soon = (callback) => {
    clock.soon = soon;
    soon(() => {
      const [first] = servers.of(type);
      servers.deliver(encodeResponse({ request: first!.request.request, attempt: 1, body }), A);
    });
    soon(callback);
  };
}

test('Exchange: the client accepts a response that waits in the socket at the timeout, as it may after a pause of the process', async (t) => {
  const made = oneServer({ append: () => {} }, { timeoutMs: 2_000 });
  const { clock, client } = made;
  await settled(clock, client.kv.put('k', 'v'));
  const appending = client.append('log', 'x');
  await pass(clock, 1_999);
  answerLate(made, 'append', answer(7));
  t.deepEqual(await settled(clock, appending), { offset: 7 });
});

test('Exchange: an ACK that waits in the socket at the timeout lets the client keep waiting for its lock', async (t) => {
  const made = oneServer({ acquire: () => {} }, { timeoutMs: 2_000 });
  const { clock, client, servers } = made;
  await settled(clock, client.kv.put('k', 'v'));
  const waiting = client.lock('files');
  await pass(clock, 1_999);
  answerLate(made, 'acquire', { type: 'ack' });
  await pass(clock, 10);
  servers.handlers.set(A, willing());
  t.is((await settled(clock, waiting)).token, 5);
});

test('Exchange: a request that the client could never send fails with UnreachableError', async (t) => {
  const { clock, servers, client } = oneServer({}, { timeoutMs: 2_000 });
  await settled(clock, client.kv.put('k', 'v'));
  servers.send = () => false;
  await t.throwsAsync(settled(clock, client.append('log', 'x')), { instanceOf: UnreachableError });
});

test('Exchange: the backoff of a pinned request grows, even after all servers have timed out', async (t) => {
  const clock = new ManualClock();
  const endpoint = new FakeServers(clock);
  const tracker = new LeaderTracker([A]);
  tracker.estimate(A).sample(1);
  tracker.onTimeout(A, clock.now());
  const options = {
    body: { type: 'status' },
    pinned: A,
    timeoutMs: 1_000,
  } as const;
  new Exchange(1, new Channel({ clock, endpoint, entropy: new Prng(1), tracker }), options, () => {});
  await pass(clock, 1_000);
  t.is(endpoint.sent.length, 7);
});

test('Exchange: a pause of the client is not a round trip, but a slow response is', (t) => {
  const timeoutAfter = (wait: (clock: ManualClock) => void): number => {
    const clock = new ManualClock();
    const tracker = new LeaderTracker([A]);
    tracker.estimate(A).sample(1);
    const ports = new Channel({ clock, endpoint: new FakeServers(clock), entropy: new Prng(1), tracker });
    const exchange = new Exchange(1, ports, { body: { type: 'ping' }, timeoutMs: 60_000 }, () => {});
    wait(clock);
    exchange.onResponse({ request: 1, attempt: 1, body: { type: 'ack' } }, clock.now());
    return tracker.timeoutMs(A);
  };
  const responseFirst = timeoutAfter((clock) => clock.skip(5_000));
  const timerFirst = timeoutAfter((clock) => {
    clock.stop(5_000);
    clock.advance(25);
  });
  const slow = timeoutAfter((clock) => clock.advance(5_000));
  t.deepEqual([responseFirst, timerFirst, slow], [20, 20, 2_000]);
});

test('Channel: only a busy client keeps a timer between its requests, and none after it has closed', async (t) => {
  const clock = new ManualClock();
  const endpoint = new FakeServers(clock);
  const channel = new Channel({ clock, endpoint, entropy: new Prng(1), tracker: new LeaderTracker([A]) });
  const timersAfterReads = (gapMs: number): number => {
    for (let count = 0; count < 20; count++) {
      clock.advance(gapMs);
      const exchange = channel.start({ body: { type: 'kv-get', key: 'a', stale: false }, timeoutMs: 1_000 });
      const body = { type: 'kv-value', entry: null, revision: 1 } as const;
      exchange.onResponse({ request: exchange.request, attempt: 1, body }, clock.now());
    }
    clock.advance(10);
    return clock.timers;
  };
  t.deepEqual([500, 30, 500, 1].map(timersAfterReads), [0, 1, 0, 1]);
  t.is(endpoint.sent.length, 80, 'the timer sends no probe');
  await channel.close();
  t.is(clock.timers, 0);
});
