// Callbacks that return a promise or a generator.

import test from 'ava';
import { UsageError } from '#core/base/errors.ts';
import type { Client } from '#core/client/client.ts';
import { pass, scene, settled } from '../support/fake-servers.ts';
import { inCluster } from '../support/simulated.ts';

const host = { name: 'a', now: () => Date.UTC(2030, 0, 1, 12) };
const failLater = (pause: (ms: number) => Promise<void>) => async (): Promise<void> => {
  await pause(2_000);
  throw new Error('the callback failed');
};

async function trimUnread(client: Client): Promise<void> {
  await client.logs.create('orders');
  for (const text of ['a', 'b', 'c']) await client.append('orders', text);
  await client.consumers.seek('orders', 'cache', 0);
  await client.logs.trim('orders', 2);
}

test('consume: passes a gap only after onGap has succeeded', async (t) => {
  await inCluster(async ({ a, cluster: { pause } }) => {
    await trimUnread(a);
    const events: string[] = [];
    const consume = (onGap: () => unknown) =>
      a.consumers.consume('orders', 'cache', ({ text }) => events.push(`${text}`), { follow: false, onGap });
    t.like(await consume(failLater(pause)).catch((error) => error), { message: 'the callback failed' });
    t.true((await consume(function* () {}).catch((error) => error)) instanceof UsageError);
    t.like(await a.consumers.list('orders'), [{ state: 'trimmed' }]);
    await consume(() => pause(8_000).then(() => events.push('rebuilt')));
    t.deepEqual(events, ['rebuilt', 'c']);
  });
});

test('a generator is no job and no handler: nothing counts as done', async (t) => {
  await inCluster(async ({ cluster }) => {
    const { client } = cluster.connect({ host });
    await client.logs.create('orders');
    await client.append('orders', 'a');
    for (const work of [function* () {}, async function* () {}]) {
      const run = client.jobs.once('nightly', { everyMs: 86_400_000 }, () => work());
      t.regex((await run.catch((error) => error)).message, /the job returned a generator/);
      const consuming = client.consumers.consume('orders', 'cache', work, { follow: false });
      t.regex((await consuming.catch((error) => error)).message, /the handler returned a generator/);
    }
    t.like(await client.jobs.list(), [{ lastSuccessAt: null }]);
    t.like(await client.consumers.list('orders'), [{ offset: 0 }]);
  });
});

test('onProgress: a rejection fails the listing', async (t) => {
  await inCluster(async ({ a, cluster: { pause } }) => {
    const listing = a.kv.snapshot('', { onProgress: failLater(pause) });
    t.like(await listing.catch((error) => error), { message: 'the callback failed' });
  });
});

const CALLS: Readonly<Record<string, (client: Client, onOutage: () => unknown) => Promise<unknown>>> = {
  watch: (client, onOutage) => client.kv.watch('', { onOutage }).next(),
  'a resumed watch': (client, onOutage) => client.kv.watch('', { since: 1, onOutage }).next(),
  tail: (client, onOutage) => client.tail('a', { follow: true, onOutage }).next(),
  consume: (client, onOutage) => client.consumers.consume('a', 'b', () => {}, { onOutage }),
  once: (client, onOutage) => client.jobs.once('a', { everyMs: 86_400_000, onOutage }, () => {}),
  campaign: (client, onOutage) => client.elections.campaign('a', 'b', { onOutage }),
  register: (client, onOutage) => client.services.register('a', 'b', { onOutage }),
};

test('onOutage: a rejection fails the call, as an exception does', async (t) => {
  for (const [name, call] of Object.entries(CALLS)) {
    const { clock, client } = scene({}, { host });
    const calling = call(client, () => Promise.reject(new Error('the callback failed')));
    await t.throwsAsync(settled(clock, calling), { message: 'the callback failed' }, name);
  }
});

test('onOutage: a promise that never settles does not stop the retries', async (t) => {
  const { clock, servers, client } = scene({});
  void CALLS.watch!(client, () => new Promise(() => {})).catch(() => {});
  await pass(clock, 30_000, 50);
  const { length } = servers.sent;
  await pass(clock, 30_000, 50);
  t.true(servers.sent.length > length);
});
