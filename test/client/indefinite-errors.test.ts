// Once an attempt of a call may have taken effect, no later failure of that call is definite.

import test from 'ava';
import { type BrambleError, UnknownOutcomeError } from '#core/base/errors.ts';
import { CACHED_RESULT_TTL_MS } from '#core/base/limits.ts';
import type { Client } from '#core/client/client.ts';
import type { WriteOptions } from '#core/client/options/types.ts';
import type { ResponseBody } from '#core/wire/client-messages.ts';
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
import { ManualClock } from '../support/manual-clock.ts';

const TIMEOUT_MS = 300;
const ENDED = refused(7, 'session-unknown');
const always =
  (body: ResponseBody): Handler =>
  (_request, reply) =>
    reply(body);
const silent: Handler = () => {};

/** Drops the first attempt of each request, and responds to the others with `body`. */
const afterLoss =
  (body: ResponseBody): Handler =>
  ({ attempt }, reply) => {
    if (attempt > 1) reply(body);
  };

/**
 * A write with an idempotency key gets no response in session 1, which then ends. `open` and `write` serve the later
 * requests.
 */
function moving(next: { open?: Handler; write?: Handler; first?: Handler }, clock = new ManualClock()) {
  const { open = always({ type: 'opened', session: 2, hasTable: true }), write = always(answer(17)) } = next;
  const { first = afterLoss(ENDED) } = next;
  const server = willing({
    'open-session': (request, reply, sent) =>
      request.request === 1
        ? reply({ type: 'opened', session: 1, hasTable: true })
        : open(request, reply, sent),
    once: (request, ...rest) => (request.session === 1 ? first : write)(request, ...rest),
  });
  return scene({ [A]: server }, { timeoutMs: TIMEOUT_MS, clock });
}

const WRITES: Record<string, (client: Client, options: WriteOptions) => Promise<unknown>> = {
  append: (client, options) => client.append('orders', 'x', options),
  write: (client, options) => client.write([{ add: 'n' }], options),
  'kv.put': (client, options) => client.kv.put('k', 'v', options),
  'kv.cas': (client, options) => client.kv.cas('k', null, 'v', options),
  'kv.add': (client, options) => client.kv.add('k', 1, options),
  'kv.delete': (client, options) => client.kv.delete('k', options),
  'logs.create': (client, options) => client.logs.create('orders', options),
  'logs.keep': (client, options) => client.logs.keep('orders', { bytes: null }, options),
  'logs.trim': (client, options) => client.logs.trim('orders', 1, options),
  'logs.delete': (client, options) => client.logs.delete('orders', options),
};
const KEYED = { idempotencyKey: 'order-17' };

const FAILURES: Record<string, Parameters<typeof moving>[0]> = {
  'no server opens a session': { open: silent },
  'there is no room for a session': { open: always(refused(5, 'too-many-sessions')) },
  'the disk is full': { write: always(refused(5, 'disk-full')) },
  'there is no leader': { write: always(refused(5, 'no-leader')) },
  'its client id has expired': { write: always(noAnswer(4, 'client-id-unknown')) },
  'every new session ends': { write: always(ENDED) },
};

for (const [failure, next] of Object.entries(FAILURES)) {
  test(`indefinite outcome: a write with an idempotency key that moves to a new session stays indefinite if ${failure}`, async (t) => {
    const writes =
      failure === 'the disk is full' ? Object.entries(WRITES) : Object.entries(WRITES).slice(0, 1);
    for (const [name, write] of writes) {
      const { clock, client } = moving(next);
      await t.throwsAsync(settled(clock, write(client, KEYED)), { instanceOf: UnknownOutcomeError }, name);
    }
  });
}

test('indefinite outcome: a write with an idempotency key stays indefinite if its lock ended with the session', async (t) => {
  const { clock, client } = moving({});
  const lock = await settled(clock, client.lock('shop'));
  const error = await t.throwsAsync(settled(clock, client.append('orders', 'x', { ...KEYED, lock })), {
    instanceOf: UnknownOutcomeError,
  });
  t.regex(error.message, /lock "shop" .* is lost/);
  t.true(lock.signal.aborted);
});

test('indefinite outcome: a write with an idempotency key stays indefinite if the client closes while it changes sessions', async (t) => {
  const { clock, client, servers } = moving({ open: silent });
  const failing = t.throwsAsync(client.append('orders', 'x', KEYED), { instanceOf: UnknownOutcomeError });
  while (servers.of('open-session').length < 2) await pass(clock, 1);
  await settled(clock, client.close());
  t.notRegex((await failing).message, /the request was not executed/);
});

test('indefinite outcome: the cached result of the idempotency key resolves it', async (t) => {
  const done = moving({});
  t.deepEqual(await settled(done.clock, done.client.append('orders', 'x', KEYED)), { offset: 17 });
  const { clock, client } = moving({ write: always(noAnswer(1, 'no-such-log')) });
  const error = await t.throwsAsync<BrambleError>(settled(clock, client.append('orders', 'x', KEYED)));
  t.like(error, { definite: true, reason: 'no-such-log' });
});

test('indefinite outcome: a write that was never indefinite fails definitely in its new session', async (t) => {
  const { clock, client } = moving({ first: always(ENDED), write: always(refused(5, 'disk-full')) });
  const error = await t.throwsAsync<BrambleError>(settled(clock, client.append('orders', 'x', KEYED)));
  t.like(error, { definite: true, reason: 'disk-full' });
});

test('indefinite outcome: a write is not retried once its idempotency key may have expired', async (t) => {
  let sleptMs = 0;
  const first: Handler = (request, ...rest) => {
    sleptMs = CACHED_RESULT_TTL_MS;
    afterLoss(ENDED)(request, ...rest);
  };
  const { clock, client, servers } = moving(
    { first },
    Object.assign(new ManualClock(), { sleptMs: () => sleptMs }),
  );
  await t.throwsAsync(settled(clock, client.append('orders', 'x', KEYED)), {
    instanceOf: UnknownOutcomeError,
  });
  t.true(servers.of('once').every(({ request }) => request.session === 1));
});

test('indefinite outcome: a membership change that an earlier leader began stays indefinite when its retry is refused', async (t) => {
  const server = willing({
    'open-session': always({ type: 'opened', session: 1, hasTable: true }),
    administer: ({ sequence }, reply) =>
      reply(sequence === 1 ? noAnswer(3, 'change-under-way') : refused(5, 'disk-full')),
  });
  const { clock, client } = scene({ [A]: server });
  await t.throwsAsync(settled(clock, client.members.remove('n3')), { instanceOf: UnknownOutcomeError });
});

test('indefinite outcome: a membership change without a sequence number stays indefinite after a lost response', async (t) => {
  const remove: Handler = (request, ...rest) =>
    (request.request === 2 ? afterLoss : always)(refused(5, 'change-under-way'))(request, ...rest);
  const { clock, client } = oneServer(
    { 'open-session': refused(4, 'too-many-sessions'), 'member-remove': remove },
    { timeoutMs: TIMEOUT_MS },
  );
  await t.throwsAsync(settled(clock, client.members.remove('n3')), { instanceOf: UnknownOutcomeError });
});

test('indefinite outcome: a lease that was requested stays indefinite when the client closes', async (t) => {
  const { clock, client, servers } = oneServer({ acquire: silent });
  const failing = t.throwsAsync(client.leases.acquire('a'), { instanceOf: UnknownOutcomeError });
  while (servers.of('acquire').length === 0) await pass(clock, 1);
  await settled(clock, client.close());
  await failing;
});

test('indefinite outcome: a fault that was sent stays indefinite when the client closes', async (t) => {
  const { clock, client } = scene({ [A]: silent });
  const failing = t.throwsAsync(client.faults.clear(), { instanceOf: UnknownOutcomeError });
  await settled(clock, client.close());
  await failing;
});
