// Many requests of one client while no server leads.

import test from 'ava';
import { FAILOVER_BOUND_MS } from '#core/base/limits.ts';
import { RetryQueue } from '#core/client/request/retry-queue.ts';
import { oneServer, pass, refused } from '../support/fake-servers.ts';
import { ManualClock } from '../support/manual-clock.ts';

test('RetryQueue: hundreds of waiting requests retry no more often than one would, and all finish once a server leads', async (t) => {
  let leads = false;
  const value = { type: 'kv-value', entry: null, revision: 1 } as const;
  const { clock, servers, client } = oneServer(
    { 'kv-get': (_request, reply) => reply(leads ? value : refused(5, 'no-leader')) },
    { timeoutMs: 60_000 },
  );
  let answered = 0;
  for (let count = 0; count < 300; count++) void client.kv.get('key').then(() => answered++);
  await pass(clock, FAILOVER_BOUND_MS + 200);
  const { length } = servers.of('kv-get');
  await pass(clock, 10_000);
  const requested = servers.of('kv-get').length - length;
  t.true(requested >= 40 && requested <= 60, `${requested} questions in 10 s`);
  t.is(answered, 0);
  leads = true;
  await pass(clock, 250);
  t.is(answered, 300);
});

/** A queue whose waiting requests have names. `requested` lists those that have retried. */
function search() {
  const clock = new ManualClock();
  const search = new RetryQueue();
  const requested: string[] = [];
  const wait = (name: string, withinMs = Number.POSITIVE_INFINITY) =>
    search.wait(clock, { delayMs: (times) => 10 * times, withinMs }, () => void requested.push(name));
  return { clock, search, requested, wait };
}

test('RetryQueue: requests retry in turn, even if the one before got no response or was cancelled', (t) => {
  const { clock, requested, wait } = search();
  wait('a');
  const b = wait('b');
  wait('c');
  clock.advance(10);
  t.deepEqual(requested, ['a']);
  b.cancel();
  clock.advance(20);
  t.deepEqual(requested, ['a', 'c']);
  t.is(clock.timers, 0);
});

test('RetryQueue: a request that times out does not wait for its turn', (t) => {
  const { clock, requested, wait } = search();
  wait('a');
  wait('b', 5);
  clock.advance(5);
  t.deepEqual(requested, ['b']);
});

test('RetryQueue: once a leader is found, the backoff is reset', (t) => {
  const { clock, search: leader, requested, wait } = search();
  for (const name of ['a', 'b', 'c']) wait(name);
  clock.advance(30);
  leader.resumeAll();
  t.deepEqual(requested, ['a', 'b', 'c']);
  wait('d');
  clock.advance(10);
  t.is(requested.at(-1), 'd');
});
