// Sessions with a table of open requests. One such session is enough, because a waiting acquire blocks no other
// request. The client cancels requests that their callers have abandoned.

import test from 'ava';
import { RefusedError, UnknownOutcomeError } from '#core/base/errors.ts';
import { KEEP_ALIVE_MS, REQUESTS_IN_FLIGHT_MAX, SESSION_TIMEOUT_MS } from '#core/base/limits.ts';
import type { Operation } from '#core/state-machine/commands.ts';
import { encodeResponse } from '#core/wire/client-codec.ts';
import type { RequestBody } from '#core/wire/client-messages.ts';
import {
  A,
  answer,
  flush,
  type Handler,
  noAnswer,
  pass,
  refused,
  type Sent,
  scene,
  settled,
  willing,
} from '../support/fake-servers.ts';

const ack: Handler = (_request, reply) => reply({ type: 'ack' });

const placeOf = ({ request: { sequence, body } }: Sent) => ({
  sequence,
  slot: (body as Extract<RequestBody, { type: 'operation' }>).slot,
});

const operationOf = ({ request: { body } }: Sent): Operation =>
  (body as Extract<RequestBody, { type: 'operation' }>).operation;

test('Sessions: one client holds many locks, and waits for others, in one session', async (t) => {
  const acquire: Handler = (request, reply, sent) => {
    if (JSON.stringify(request.body).includes('"busy')) reply({ type: 'ack' });
    else willing()(request, reply, sent);
  };
  const { clock, servers, client } = scene({ [A]: willing({ acquire }) });
  const options = { ttlMs: 3_600_000 };
  for (let number = 0; number < 300; number++) client.lock(`busy${number}`, options).catch(() => {});
  await pass(clock, 20);
  t.is(servers.of('acquire').length, 300, 'queued acquires free capacity for other requests');
  const requested = Array.from({ length: 600 }, (_, at) => client.lock(`l${at}`, options));
  const locks = await settled(clock, Promise.all(requested));
  t.true(locks.every(({ held }) => held));
  t.is(servers.of('open-session').length, 1);
  const slots = servers.of('acquire').map((sent) => placeOf(sent).slot ?? -1);
  t.true(Math.max(...slots) < 300 + REQUESTS_IN_FLIGHT_MAX);
});

test('lock: when waitMs expires, the client cancels the acquire by slot and number, even if no server acknowledged it', async (t) => {
  let isTakenBack = false;
  const { clock, servers, client } = scene({
    [A]: willing({
      acquire: (_request, reply) => void (isTakenBack && reply(noAnswer(2, 'wait-cancelled'))),
      'cancel-acquire': (_request, reply) => {
        isTakenBack = true;
        reply(noAnswer(2, 'wait-cancelled'));
      },
    }),
  });
  const waiting = client.lock('files', { waitMs: 100 });
  const error = await t.throwsAsync(settled(clock, waiting), { instanceOf: RefusedError });
  t.is(error?.reason, 'wait-cancelled');
  const [acquire] = servers.of('acquire') as [Sent];
  const takeBack = operationOf(servers.of('cancel-acquire')[0] as Sent);
  t.deepEqual(takeBack, {
    type: 'cancel-acquire',
    lock: 'files',
    owner: 1,
    ...placeOf(acquire),
  } as Operation);
});

test('lock: the client keeps the slot of an unanswered acquire until it can cancel it, and then releases any grant', async (t) => {
  let isSilent = true;
  const whenHeard =
    (handler: Handler): Handler =>
    (...heard) =>
      isSilent ? undefined : handler(...heard);
  const { clock, servers, client } = scene(
    {
      [A]: willing({
        acquire: () => {},
        'cancel-acquire': whenHeard((_request, reply) => reply(answer(5, 2_000, 0))),
      }),
    },
    { timeoutMs: 2_000 },
  );
  await t.throwsAsync(settled(clock, client.lock('files')), { instanceOf: UnknownOutcomeError });
  await settled(clock, client.append('log', 'x'));
  const slotOf = (type: Operation['type']) => placeOf(servers.of(type).at(-1) as Sent).slot;
  t.not(slotOf('append'), slotOf('acquire'));
  isSilent = false;
  await pass(clock, 3_000);
  t.is(servers.of('release').length, 1);
  await settled(clock, Promise.all(['a', 'b', 'c'].map((log) => client.append(log, 'x'))));
  t.true(servers.of('append').some((sent) => placeOf(sent).slot === slotOf('acquire')));
});

for (const how of ['stopped', 'asleep'] as const) {
  test(`Sessions: after the process was ${how} for long, requests succeed in a new session`, async (t) => {
    let hasEnded = false;
    const inEnded = (session: number): boolean => hasEnded && session === 1;
    const { clock, servers, client } = scene({
      [A]: willing({
        'keep-alive': ({ session }, reply) =>
          reply(inEnded(session) ? refused(7, 'session-unknown') : { type: 'kept-alive' }),
        append: ({ session }, reply) =>
          reply(inEnded(session) ? refused(7, 'session-unknown') : answer(session)),
      }),
    });
    let sleptMs = 0;
    if (how === 'asleep') Object.assign(clock, { sleptMs: () => sleptMs });
    await settled(clock, client.append('log', 'x'));
    await pass(clock, KEEP_ALIVE_MS, 100);
    hasEnded = true;
    if (how === 'asleep') {
      sleptMs += 2 * SESSION_TIMEOUT_MS;
      // The client detects a suspension within a second.
      await pass(clock, 1_000, 100);
    } else clock.skip(2 * SESSION_TIMEOUT_MS);
    const sent = servers.of('append').length;
    const appends = Array.from({ length: 20 }, (_, at) => client.append(`log${at}`, 'y'));
    await flush();
    t.is(servers.of('append').length, sent, 'a server must first confirm that the session is alive');
    const offsets = await settled(clock, Promise.all(appends));
    t.true(offsets.every(({ offset }) => offset === 2));
    t.true(
      servers
        .of('append')
        .slice(sent)
        .every(({ request }) => request.session === 2),
    );
  });
}

test('Sessions: if the session survived a pause of the process, the client sends one keep-alive and opens no new session', async (t) => {
  const { clock, servers, client } = scene({ [A]: willing({ acquire: ack }) });
  await settled(clock, client.append('log', 'x'));
  clock.skip(2 * SESSION_TIMEOUT_MS);
  await settled(clock, client.append('log', 'y'));
  t.is(servers.of('keep-alive').length, 1);
  t.is(servers.of('open-session').length, 1);
});

test('lock: the client cancels a refused acquire if an earlier, unanswered attempt may still arrive', async (t) => {
  const { clock, servers, client } = scene({
    [A]: willing({
      acquire: ({ attempt }, reply) => void (attempt > 1 && reply(refused(4, 'too-many-grants'))),
      'cancel-acquire': (_request, reply) => reply(noAnswer(2, 'wait-cancelled')),
    }),
  });
  await t.throwsAsync(settled(clock, client.lock('files')), { instanceOf: UnknownOutcomeError });
  await pass(clock, 20);
  t.is(servers.of('cancel-acquire').length, 1);
});

test('Sessions: a call that starts just as the session opens does not open a second one', async (t) => {
  const { clock, servers, client } = scene({ [A]: willing({ 'open-session': () => {} }) });
  const calls = [client.kv.put('k', 'v')];
  const [{ request }] = servers.of('open-session') as [Sent];
  servers.deliver(encodeResponse({ ...request, body: { type: 'opened', session: 1, hasTable: true } }), A);
  for (let microtasks = 0; microtasks < 5; microtasks++) {
    await Promise.resolve();
    calls.push(client.kv.put('k', 'v'));
  }
  await settled(clock, Promise.all(calls));
  t.is(servers.of('open-session').length, 1);
});
