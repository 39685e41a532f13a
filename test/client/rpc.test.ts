// The coursework's calls in both profiles: their return codes, and the coursework's timing to the millisecond.

import test from 'ava';
import { UnknownOutcomeError, UnreachableError } from '#core/base/errors.ts';
import {
  COURSEWORK_ACK_PAUSE_MS,
  COURSEWORK_RESEND_MS,
  COURSEWORK_TRIES,
  KEEP_ALIVE_MS,
} from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import { RpcCalls, type RpcProfile } from '#core/client/rpc.ts';
import type { MemberStatus, ResponseBody } from '#core/wire/client-messages.ts';
import {
  A,
  answer,
  B,
  FakeServers,
  type Handler,
  noAnswer,
  pass,
  refused,
  settled,
  willing,
} from '../support/fake-servers.ts';
import { ManualClock } from '../support/manual-clock.ts';

function connection(handler: Handler | null, profile: RpcProfile = 'coursework', at = [A]) {
  const clock = new ManualClock();
  const servers = new FakeServers(clock);
  if (handler !== null) servers.handlers.set(A, handler);
  const opened: unknown[][] = [];
  const rpc = new RpcCalls(
    {
      clock,
      entropy: new Prng(1),
      open: async (...args) => {
        opened.push(args);
        return { endpoint: servers, servers: at };
      },
    },
    profile,
  );
  return { clock, servers, rpc, opened };
}

const statusOf = (given: {
  readonly node: string;
  readonly members: readonly Pick<MemberStatus, 'id' | 'address'>[];
}): ResponseBody => ({
  type: 'status',
  status: {
    node: given.node,
    version: '0.1.0',
    cluster: 'bramble',
    clusterId: '00',
    leader: 'n1',
    term: 5,
    health: 'ok',
    insecure: true,
    uptimeMs: 1,
    metrics: [],
    members: given.members.map((member) => ({
      role: 'follower',
      voter: true,
      commitIndex: 1,
      appliedIndex: 1,
      durableIndex: 1,
      reachable: true,
      ...member,
    })),
  },
});

/** A fake server with one holder and token 5. It responds as the state machine would. */
function lockServer(overrides: Parameters<typeof willing>[0] = {}): Handler {
  let depth = 0;
  const holds = (token: number): boolean => depth > 0 && token === 5;
  return willing({
    acquire: (request, reply) => {
      depth++;
      reply(answer(5, 2_000, request.attempt));
    },
    append: ({ body }, reply) => {
      if (body.type !== 'operation' || body.operation.type !== 'append') return;
      const { log, fence } = body.operation;
      if (!/^file_\d\d?$/.test(log)) return reply(noAnswer(1, 'no-such-log'));
      if (fence === null) return reply(noAnswer(2, 'token-required', depth > 0 ? 5 : 0));
      reply(holds(fence.token) ? answer(0) : noAnswer(2, 'token-not-current', 0));
    },
    release: ({ body }, reply) => {
      if (body.type !== 'operation' || body.operation.type !== 'release') return;
      if (!holds(body.operation.token)) return reply(noAnswer(2, 'token-not-current', 0));
      reply(answer(--depth));
    },
    ...overrides,
  });
}

for (const profile of ['coursework', 'default'] as const) {
  test(`rpc, ${profile}: init, acquire, append, release and close each return the right code`, async (t) => {
    const { clock, servers, rpc, opened } = connection(lockServer(), profile);
    t.is(await settled(clock, rpc.init(0, 7_700, 'host')), 0);
    t.is(rpc.message, 'Connected!');
    t.deepEqual(opened, [[0, 7_700, 'host']]);
    t.is(await settled(clock, rpc.append('file_1', 'x')), 2);
    t.is(await settled(clock, rpc.release()), 2);
    t.is(await settled(clock, rpc.acquire()), 0);
    t.is(await settled(clock, rpc.append('file_99', 'x')), 0);
    t.is(await settled(clock, rpc.append('file_100', 'x')), 1);
    t.is(await settled(clock, rpc.append('file_1', new Uint8Array(1_048_577))), 4);
    t.is(await settled(clock, rpc.append('file_1', 42 as never)), 4);
    t.is(await settled(clock, rpc.append(undefined as never, 'x')), 4);
    t.is(await settled(clock, rpc.acquire()), 0);
    t.is(await settled(clock, rpc.release()), 0);
    t.is(await settled(clock, rpc.append('file_1', 'x')), 0);
    t.is(await settled(clock, rpc.release()), 0);
    t.is(await settled(clock, rpc.append('file_1', 'x')), 2);
    t.is(await settled(clock, rpc.close()), 0);
    t.is(rpc.message, 'Disconnected!');
    t.true(servers.closed);
    await t.throwsAsync(rpc.acquire(), { message: /call RPC_init first/ });
  });

  test(`rpc, ${profile}: calls are serialized`, async (t) => {
    const { clock, servers, rpc } = connection(lockServer(), profile);
    const codes = Promise.all([
      rpc.init(0, 7_700, 'host'),
      rpc.acquire(),
      rpc.append('file_1', 'x'),
      rpc.release(),
      rpc.close(),
    ]);
    t.deepEqual(await settled(clock, codes), [0, 0, 0, 0, 0]);
    const operations = servers.sent.flatMap(({ request: { body } }) =>
      body.type === 'operation' ? [body.operation.type] : [],
    );
    t.deepEqual(operations, ['acquire', 'append', 'release', 'close-session']);
  });

  test(`rpc, ${profile}: fails over when its first server dies, and contacts that server only at the address that the caller gave`, async (t) => {
    // The addresses that the cluster knows. The caller knows n1 by another address, as if through a relay.
    const members = { n1: '10.9.9.9:7700', n2: B };
    for (const ids of [['n1', 'n2'], ['n1']] as const) {
      const status = { members: ids.map((id) => ({ id, address: members[id] })), node: 'n1' };
      const server = lockServer({ status: (_request, reply) => reply(statusOf(status)) });
      const { clock, servers, rpc } = connection(server, profile);
      servers.handlers.set(B, server);
      t.is(await settled(clock, rpc.init(0, 7_700, 'host')), 0);
      t.is(await settled(clock, rpc.acquire()), 0);
      // The client fetches the other members in the background.
      await pass(clock, 1_500);
      servers.handlers.delete(A);
      const appended = settled(clock, rpc.append('file_1', 'x'));
      if (ids.length === 2) t.is(await appended, 0);
      else await t.throwsAsync(appended, { instanceOf: UnknownOutcomeError });
      t.false(servers.sent.some(({ to }) => to === members.n1));
    }
  });
}

test('rpc, coursework: without a response, the client sends five times, two seconds apart, and then throws', async (t) => {
  const { clock, servers, rpc } = connection(lockServer({ append: () => {} }));
  await settled(clock, rpc.init(0, 7_700, 'host'));
  await settled(clock, rpc.acquire());
  const started = clock.now();
  const error = await t.throwsAsync(settled(clock, rpc.append('file_1', 'x')), {
    instanceOf: UnknownOutcomeError,
  });
  t.is((error as Error).message.includes(`5 attempts, the last to ${A}`), true, (error as Error).message);
  t.regex((error as Error).message, /^Cannot append to "file_1": no response/);
  t.deepEqual(
    servers.of('append').map(({ at }) => at - started),
    Array.from({ length: COURSEWORK_TRIES }, (_, index) => index * COURSEWORK_RESEND_MS),
  );
  t.is(clock.now() - started, COURSEWORK_TRIES * COURSEWORK_RESEND_MS);
});

test('rpc, coursework: when its server dies, the client reaches another member within the five tries', async (t) => {
  const members = [A, B].map((address, at) => ({ id: `n${at + 1}`, address }));
  const status = statusOf({ node: 'n1', members });
  const server = lockServer({ status: (_request, reply) => reply(status) });
  const { clock, servers, rpc } = connection(server);
  servers.handlers.set(B, server);
  await settled(clock, rpc.init(0, 7_700, 'host'));
  await pass(clock, 2_000);
  servers.handlers.delete(A);
  const started = clock.now();
  t.is(await settled(clock, rpc.acquire()), 0);
  t.deepEqual(
    servers.of('acquire').map(({ to, at }) => [to, at - started]),
    [0, 1, 2, 3].map((tries) => [tries < 3 ? A : B, tries * COURSEWORK_RESEND_MS]),
  );
});

test('rpc, coursework: the client suspects a restart at the first resend, and retransmits at once when it finds the restarted server', async (t) => {
  let isUp = true;
  const append: Handler = (request, reply) => (isUp ? reply(answer(request.sequence)) : undefined);
  const status: Handler = (_request, reply) => reply(statusOf({ node: 'n1', members: [] }));
  const { clock, servers, rpc } = connection(lockServer({ append, status }));
  await settled(clock, rpc.init(0, 7_700, 'host'));
  const started = clock.now();
  isUp = false;
  const appending = rpc.append('file_1', 'x');
  await pass(clock, COURSEWORK_RESEND_MS + 1);
  t.deepEqual(servers.suspected, [A]);
  isUp = true;
  servers.found(A, true, false);
  t.is(await settled(clock, appending), 0);
  t.deepEqual(
    servers.of('append').map(({ at }) => at - started),
    [0, COURSEWORK_RESEND_MS, COURSEWORK_RESEND_MS + 1],
  );
});

for (const profile of ['coursework', 'default'] as const) {
  test(`rpc, ${profile}: works if only one of several given servers responds`, async (t) => {
    const { clock, servers, rpc } = connection(null, profile, [A, B]);
    servers.handlers.set(B, lockServer());
    t.is(await settled(clock, rpc.init(0, 7_700, ['one', 'other'])), 0);
    t.is(await settled(clock, rpc.acquire()), 0);
    t.is(await settled(clock, rpc.append('file_7', 'x')), 0);
    t.is(await settled(clock, rpc.close()), 0);
  });
}

test('rpc, coursework: without a server, init throws after five tries, and the caller may call it again', async (t) => {
  const { clock, servers, rpc } = connection(null);
  const error = await t.throwsAsync(settled(clock, rpc.init(0, 7_700, 'host')), {
    instanceOf: UnreachableError,
  });
  t.regex((error as Error).message, /^Cannot connect: no response \(5 attempts/);
  t.true(servers.closed);
  t.is(clock.timers, 0);
  servers.closed = false;
  servers.handlers.set(A, lockServer());
  t.is(await settled(clock, rpc.init(0, 7_700, 'host')), 0);
});

test('rpc, coursework: after an ACK the client pauses for one second, and counts its tries from the start', async (t) => {
  let acks = 0;
  const { clock, servers, rpc } = connection(
    lockServer({
      acquire: (request, reply) => {
        // Three timeouts, an ACK, four timeouts, an ACK, then the grant.
        if (request.attempt === 4 || request.attempt === 9) {
          acks++;
          reply({ type: 'ack' });
        } else if (request.attempt === 10) reply(answer(5, 2_000, 9));
      },
    }),
  );
  await settled(clock, rpc.init(0, 7_700, 'host'));
  t.is(await settled(clock, rpc.acquire()), 0);
  t.is(acks, 2);
  const sent = servers.of('acquire').map(({ at }) => at);
  const gaps = sent.slice(1).map((at, index) => at - (sent[index] ?? 0));
  // An ACK takes 2 ms to arrive, and the pause begins then.
  const pause = 2 + COURSEWORK_ACK_PAUSE_MS;
  t.deepEqual(gaps, [2_000, 2_000, 2_000, pause, 2_000, 2_000, 2_000, 2_000, pause]);
});

test('rpc, coursework: if all responses to an acquire were lost, the client releases that extra hold after the next acquire', async (t) => {
  let depth = 0;
  const entered = new Set<number>();
  const acquire: Handler = (request, reply) => {
    if (!entered.has(request.sequence)) depth++;
    entered.add(request.sequence);
    if (entered.size > 1) reply(answer(5, 2_000, request.attempt));
  };
  const release: Handler = (_request, reply) => reply(answer(--depth));
  const { clock, rpc } = connection(lockServer({ acquire, release }));
  await settled(clock, rpc.init(0, 7_700, 'host'));
  await t.throwsAsync(settled(clock, rpc.acquire()), { instanceOf: UnknownOutcomeError });
  t.is(await settled(clock, rpc.acquire()), 0);
  t.is(await settled(clock, rpc.acquire()), 0);
  t.is(await settled(clock, rpc.release()), 0);
  t.is(depth, 2, 'entered once more on purpose');
  t.is(await settled(clock, rpc.release()), 0);
  t.is(depth, 0);
});

test('rpc, coursework: after the client gives up a wait, its next request avoids the slot that the waiter still occupies', async (t) => {
  // Like the state machine, this server refuses any other request in the slot of a waiting acquire.
  let waitsIn: number | undefined;
  const acquire: Handler = ({ attempt, body }, reply) => {
    if (body.type === 'operation') waitsIn = body.slot;
    if (attempt === 1) reply({ type: 'ack' });
  };
  const close: Handler = ({ body }, reply) =>
    reply(body.type === 'operation' && body.slot === waitsIn ? refused(4, 'above-window') : answer(0));
  const open: Handler = (_request, reply) => reply({ type: 'opened', session: 1, hasTable: true });
  const handlers = { acquire, 'close-session': close, 'open-session': open };
  const { clock, rpc } = connection(lockServer(handlers));
  await settled(clock, rpc.init(0, 7_700, 'host'));
  await t.throwsAsync(settled(clock, rpc.acquire()), { instanceOf: UnknownOutcomeError });
  t.is(waitsIn, 0);
  t.is(await settled(clock, rpc.close()), 0);
});

test('rpc, coursework: after giving up a wait, the client can acquire again although the servers still have the first waiter', async (t) => {
  let waits = false;
  const acquire: Handler = ({ sequence, attempt }, reply) => {
    if (sequence > 1) return reply(waits ? noAnswer(4, 'already-waiting') : answer(5, 2_000, attempt));
    waits = true;
    if (attempt === 1) reply({ type: 'ack' });
  };
  const cancel: Handler = (_request, reply) => {
    waits = false;
    reply(answer(0));
  };
  const { clock, rpc } = connection(lockServer({ acquire, cancel }));
  await settled(clock, rpc.init(0, 7_700, 'host'));
  await t.throwsAsync(settled(clock, rpc.acquire()), { instanceOf: UnknownOutcomeError });
  t.is(await settled(clock, rpc.acquire()), 0);
});

test('rpc, coursework: the lease is 2 s, and the client neither renews it nor enforces a deadline itself', async (t) => {
  const { clock, servers, rpc } = connection(lockServer());
  await settled(clock, rpc.init(0, 7_700, 'host'));
  await settled(clock, rpc.acquire());
  t.like(servers.of('open-session')[0]?.request.body, { profile: 'coursework' });
  t.like(servers.of('acquire')[0]?.request.body, {
    operation: { ttlMs: 2_000, resendMs: 2_000, owner: 1, lock: 'files' },
  });
  await pass(clock, 8_000, 10);
  t.is(servers.of('renew').length, 0);
  // No other client waited, so the server still accepts the token.
  t.is(await settled(clock, rpc.append('file_1', 'x')), 0);
  t.is(await settled(clock, rpc.release()), 0);
});

test('rpc, coursework: after learning that it has lost the lock, the client can acquire it again', async (t) => {
  let lost = true;
  const { clock, rpc } = connection(
    lockServer({
      append: (_request, reply) => reply(lost ? noAnswer(2, 'token-not-current', 6) : answer(1)),
      release: (_request, reply) => reply(lost ? noAnswer(2, 'token-not-current', 6) : answer(0)),
    }),
  );
  await settled(clock, rpc.init(0, 7_700, 'host'));
  await settled(clock, rpc.acquire());
  t.is(await settled(clock, rpc.append('file_1', 'x')), 2);
  t.regex(rpc.message, /token 5 is no longer the holder of lock "files" \(the current token is 6\)/);
  t.is(await settled(clock, rpc.release()), 2);
  lost = false;
  t.is(await settled(clock, rpc.acquire()), 0);
  t.is(await settled(clock, rpc.append('file_1', 'x')), 0);
});

test('rpc, coursework: an idle connection keeps its session alive; if the session ends, a call returns 7 and the client opens another', async (t) => {
  let ended = false;
  const { clock, servers, rpc } = connection(
    lockServer({
      acquire: (request, reply) =>
        reply(ended ? refused(7, 'session-unknown') : answer(5, 2_000, request.attempt)),
    }),
  );
  await settled(clock, rpc.init(0, 7_700, 'host'));
  await pass(clock, 2 * KEEP_ALIVE_MS + 100, 10);
  t.is(servers.of('keep-alive').length, 2);
  t.is(await settled(clock, rpc.acquire()), 0);
  ended = true;
  t.is(await settled(clock, rpc.acquire()), 7);
  await settled(clock, rpc.append('file_1', 'x'));
  t.like(
    servers.of('append')[0]?.request.body,
    { operation: { fence: null } },
    'the token ended with the session',
  );
  ended = false;
  t.is(await settled(clock, rpc.acquire()), 0);
  t.is(servers.of('open-session').length, 2);
});

test('rpc, coursework: the client returns code 5 at once, but queues again by itself when it was skipped', async (t) => {
  const { clock, servers, rpc } = connection(
    lockServer({
      acquire: (request, reply) =>
        reply(request.sequence === 1 ? noAnswer(2, 'waiter-not-heard') : answer(5, 2_000, 1)),
      append: (_request, reply) => reply(refused(5, 'disk-full')),
    }),
  );
  await settled(clock, rpc.init(0, 7_700, 'host'));
  t.is(await settled(clock, rpc.acquire()), 0);
  t.is(servers.of('acquire').length, 2);
  t.is(await settled(clock, rpc.append('file_1', 'x')), 5);
  t.is(servers.of('append').length, 1);
});

test('rpc, coursework: without a response, close still closes the socket, and throws', async (t) => {
  const { clock, servers, rpc } = connection(lockServer({ 'close-session': () => {} }));
  await settled(clock, rpc.init(0, 7_700, 'host'));
  await t.throwsAsync(settled(clock, rpc.close()), {
    message: /^Cannot disconnect: no response \(5 attempts/,
  });
  t.true(servers.closed);
  await pass(clock, 5);
  t.is(clock.timers, 0);
});

test('rpc, default: the client renews the lock; after a loss, calls return code 2 until it acquires again', async (t) => {
  let deaf = false;
  let token = 4;
  const { clock, servers, rpc } = connection(
    willing({
      acquire: (request, reply) => reply(answer(++token, 2_000, request.attempt)),
      renew: (request, reply) => {
        if (!deaf) reply({ type: 'renewed', ttlMs: 2_000, confirmedAttempt: request.attempt });
      },
    }),
    'default',
  );
  await settled(clock, rpc.init(0, 7_700, 'host'));
  await settled(clock, rpc.acquire());
  await pass(clock, 5_000, 2);
  t.is(await settled(clock, rpc.append('file_1', 'x')), 0);
  t.true(servers.of('renew').length >= 9);
  deaf = true;
  await pass(clock, 2_500, 2);
  t.is(await settled(clock, rpc.append('file_1', 'x')), 2);
  t.is(await settled(clock, rpc.release()), 2);
  deaf = false;
  t.is(await settled(clock, rpc.acquire()), 0);
  t.is(await settled(clock, rpc.append('file_1', 'x')), 0);
});
