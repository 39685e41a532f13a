// Servers without a leader send the client a retry-after time.

import test from 'ava';
import type { ResponseBody } from '#core/wire/client-messages.ts';
import { A, B, C, type Handler, pass, refused, scene, settled, willing } from '../support/fake-servers.ts';

const VALUE = { type: 'kv-value', entry: null, revision: 1 } as const;
const later = (retryAfterMs: number) => ({ ...refused(5, 'no-leader'), retryAfterMs });

/**
 * A client that knows the servers in `responses`, which maps each to its response. Null means that the server is
 * unresponsive.
 */
function cluster(responses: Record<string, () => ResponseBody | null>, timeoutMs = 60_000) {
  const handlers = Object.entries(responses).map(([address, respond]) => {
    const answer: Handler = (request, reply) => {
      const body = respond();
      if (body !== null)
        reply(body === VALUE && request.body.type === 'keep-alive' ? { type: 'kept-alive' } : body);
    };
    const handler = willing({ 'kv-get': answer, 'keep-alive': answer });
    return [address, handler] as const;
  });
  const { clock, servers, client } = scene(Object.fromEntries(handlers), {
    servers: Object.keys(responses),
    timeoutMs,
  });
  const get = () => client.kv.get('key');
  const startRequests = (count: number): void => {
    for (let left = count; left > 0; left--) get().catch(() => {});
  };
  const requested = (address?: string) =>
    servers.of('kv-get').filter(({ to }) => to === (address ?? to)).length;
  return { clock, get, startRequests, requested };
}

test('retry-after: the client does not retry at its only server before the time has passed', async (t) => {
  const { clock, startRequests, requested } = cluster({ [A]: () => later(1_500) });
  startRequests(20);
  await pass(clock, 4_000);
  t.is(requested(), 20 + 2);
});

test('retry-after: servers without a leader do not keep the client from the one that leads', async (t) => {
  const { clock, get } = cluster(
    { [A]: () => later(2_000), [B]: () => later(2_000), [C]: () => VALUE },
    1_000,
  );
  t.is(await settled(clock, get()), null);
});

test('retry-after: if all servers are overloaded, the client tries each once, and then one after each delay', async (t) => {
  const respond = () => later(1_500);
  const { clock, startRequests, requested } = cluster({ [A]: respond, [B]: respond, [C]: respond });
  startRequests(1);
  await pass(clock, 1_400);
  t.is(requested(), 3);
  await pass(clock, 2_600);
  t.is(requested(), 3 + 2);
});

test('retry-after: a dead server does not make the client retry the overloaded ones more often', async (t) => {
  const respond = () => later(1_500);
  const { clock, startRequests, requested } = cluster({ [A]: () => null, [B]: respond, [C]: respond });
  startRequests(1);
  await pass(clock, 30_000);
  t.true(requested(B) + requested(C) <= 2 + 30_000 / 1_500, `${requested(B)} and ${requested(C)} questions`);
});

for (const requests of [1, 2, 20]) {
  test(`retry-after, ${requests} waiting: a removed server does not delay the client after an election`, async (t) => {
    let isElected = false;
    const voter = () => (isElected ? VALUE : later(0));
    const { clock, get, requested } = cluster({ [A]: () => later(2_000), [B]: voter, [C]: voter }, 1_000);
    const all = Promise.all(Array.from({ length: requests }, get));
    await pass(clock, 300);
    isElected = true;
    await t.notThrowsAsync(settled(clock, all));
    t.is(requested(A), requests);
  });

  test(`retry-after, ${requests} waiting: the client obeys servers that become overloaded during an election`, async (t) => {
    let waitMs = 0;
    const respond = () => later(waitMs);
    const { clock, startRequests, requested } = cluster({ [A]: respond, [B]: respond, [C]: respond });
    startRequests(requests);
    await pass(clock, 100);
    waitMs = 2_000;
    await pass(clock, 500);
    const before = requested();
    await pass(clock, 10_000);
    t.is(requested() - before, 5);
  });
}

test('retry-after: a time from an earlier outage does not delay a later request', async (t) => {
  let leads = false;
  const { clock, get, startRequests, requested } = cluster(
    { [A]: () => later(2_000), [B]: () => (leads ? VALUE : later(2_000)) },
    1_000,
  );
  startRequests(1);
  await pass(clock, 60_000, 10);
  leads = true;
  t.is(await settled(clock, get()), null);
  t.deepEqual([requested(A), requested(B)], [2, 2]);
});
