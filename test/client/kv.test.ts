// Keys and values: results, paged lists, and watches that miss no lasting change.

import test from 'ava';
import { RefusedError } from '#core/base/errors.ts';
import type { Operation } from '#core/state-machine/commands.ts';
import { A, noAnswer, oneServer, pass, type Scene, settled } from '../support/fake-servers.ts';
import { Store } from '../support/fake-store.ts';

test('kv: for a missing key get returns null and delete fails with code 1; a failed comparison is code 6', async (t) => {
  const { clock, client } = oneServer({
    'kv-get': { type: 'kv-value', entry: null, revision: 0 },
    'kv-delete': noAnswer(1, 'no-such-key'),
    'kv-cas': noAnswer(6, 'value-differs'),
  });
  t.is(await settled(clock, client.kv.get('k')), null);
  t.is(((await t.throwsAsync(settled(clock, client.kv.delete('k')))) as RefusedError).code, 1);
  const error = await t.throwsAsync(settled(clock, client.kv.cas('k', 'a', 'b')), {
    instanceOf: RefusedError,
  });
  t.is((error as RefusedError).code, 6);
  t.deepEqual(await settled(clock, client.kv.put('k', 'v')), { revision: 1 });
});

test('kv: each write under a lock or a token carries the fence', async (t) => {
  const { clock, client, servers } = oneServer({});
  const lock = await settled(clock, client.lock('files'));
  const token = { lock: 'other', token: 7 };
  await settled(clock, client.kv.put('k', 'v', { lock }));
  await settled(clock, client.kv.cas('k', 'v', 'w', { token }));
  await settled(clock, client.kv.delete('k', { token }));
  const fences = servers.of('fenced').map(({ request: { body } }) => {
    const { fence, operation } = (body as { operation: Extract<Operation, { type: 'fenced' }> }).operation;
    return [fence, operation.type];
  });
  t.deepEqual(fences, [
    [{ lock: 'files', token: lock.token }, 'kv-put'],
    [token, 'kv-cas'],
    [token, 'kv-delete'],
  ]);
});

async function watch(
  { client }: Scene,
  options: Parameters<typeof client.kv.watch>[1],
): Promise<{ got: string[]; stop: () => void }> {
  const controller = new AbortController();
  const got: string[] = [];
  (async () => {
    for await (const { key, value } of client.kv.watch('a/', { ...options, signal: controller.signal })) {
      got.push(`${key}=${value ?? '-'}`);
    }
  })().catch(() => {});
  return { got, stop: () => controller.abort() };
}

test('kv.list: reads page by page, in the order of keys', async (t) => {
  const store = new Store();
  for (const key of ['a/3', 'a/1', 'b/1', 'a/2', 'a/5', 'a/4']) store.put(key, key);
  const { clock, client } = store.scene();
  const listing = (async () => {
    const keys: string[] = [];
    for await (const entry of client.kv.list('a/')) keys.push(entry.key);
    return keys;
  })();
  t.deepEqual(await settled(clock, listing), ['a/1', 'a/2', 'a/3', 'a/4', 'a/5']);
});

test('kv.watch: yields the changes and deletions after its start, and only those under its prefix', async (t) => {
  const store = new Store();
  store.put('a/1', 'old');
  const stage = store.scene();
  const { got, stop } = await watch(stage, {});
  await pass(stage.clock, 20);
  store.put('a/1', 'new');
  store.put('b/1', 'other');
  store.put('a/2', 'two');
  store.put('a/1', null);
  await pass(stage.clock, 20);
  t.deepEqual(got, ['a/1=new', 'a/2=two', 'a/1=-']);
  stop();
});

test('kv.watch: with initial, it yields the existing entries first', async (t) => {
  const store = new Store();
  for (const key of ['a/1', 'a/2', 'a/3']) store.put(key, 'x');
  const stage = store.scene();
  const { got, stop } = await watch(stage, { initial: true });
  await pass(stage.clock, 20);
  store.put('a/3', 'y');
  await pass(stage.clock, 20);
  t.deepEqual(got, ['a/1=x', 'a/2=x', 'a/3=x', 'a/3=y']);
  stop();
});

test('kv.watch: yields nothing after an abort, not even the remaining initial entries', async (t) => {
  const store = new Store();
  for (const key of ['a/1', 'a/2', 'a/3']) store.put(key, '1');
  const { clock, client } = store.scene();
  const controller = new AbortController();
  const got: string[] = [];
  const watching = (async () => {
    for await (const { key } of client.kv.watch('a/', { initial: true, signal: controller.signal })) {
      got.push(key);
      controller.abort(new Error('enough'));
    }
  })();
  await t.throwsAsync(settled(clock, watching), { message: 'enough' });
  t.deepEqual(got, ['a/1']);
});

test('kv.watch: when the history it needs is compacted, it lists again and yields the differences', async (t) => {
  const store = new Store();
  store.put('a/changed', '1');
  store.put('a/same', '1');
  store.put('a/deleted', '1');
  const stage = store.scene();
  const { got, stop } = await watch(stage, {});
  await pass(stage.clock, 20);
  // The client is partitioned while more changes happen than the server retains.
  const handler = stage.servers.handlers.get(A);
  stage.servers.handlers.delete(A);
  // The server still completes the pending long poll.
  store.put('a/changed', '2');
  await pass(stage.clock, 20);
  t.deepEqual(got.splice(0), ['a/changed=2']);
  store.put('a/changed', '3');
  store.put('a/deleted', null);
  store.put('a/new', '1');
  store.forget();
  if (handler !== undefined) stage.servers.handlers.set(A, handler);
  await pass(stage.clock, 13_000, 2);
  t.deepEqual([...got].sort(), ['a/changed=3', 'a/deleted=-', 'a/new=1']);
  store.put('a/same', '2');
  await pass(stage.clock, 1_500);
  t.is(got.at(-1), 'a/same=2');
  t.true(store.lists >= 4);
  stop();
});

/** Forces a watch to list the keys again, and puts `value` under the last key during that listing. */
async function changedWhileListing(value: string | null) {
  const store = new Store();
  for (const key of ['a/1', 'a/2', 'a/3', 'a/4']) store.put(key, '1');
  const stage = store.scene();
  const { got, stop } = await watch(stage, {});
  await pass(stage.clock, 20);
  const handler = stage.servers.handlers.get(A);
  stage.servers.handlers.set(A, (request, ...rest) => {
    handler?.(request, ...rest);
    if (request.body.type === 'kv-list' && request.body.after === '') store.put('a/4', value);
  });
  for (const other of ['2', '3']) store.put('a/1', other);
  store.forget();
  await pass(stage.clock, 1_500);
  return { store, stage, got, stop };
}

test('kv.watch: yields a deletion once if it happens while the watch lists the keys again', async (t) => {
  const { store, stage, got, stop } = await changedWhileListing(null);
  t.deepEqual(got, ['a/1=2', 'a/1=3', 'a/4=-']);
  store.put('a/4', '2');
  store.put('a/4', null);
  await pass(stage.clock, 1_500);
  t.deepEqual(got.slice(3), ['a/4=2', 'a/4=-']);
  stop();
});

test('kv.watch: yields a change once if it happens while the watch lists the keys again', async (t) => {
  const { got, stop } = await changedWhileListing('2');
  t.deepEqual(got, ['a/1=2', 'a/1=3', 'a/4=2']);
  stop();
});

test('kv.watch: with since, it starts after that revision and does not list the keys', async (t) => {
  const store = new Store();
  for (const value of ['1', '2', '3']) store.put('a/1', value);
  const stage = store.scene();
  const { got, stop } = await watch(stage, { since: 1 });
  await pass(stage.clock, 20);
  t.deepEqual(got, ['a/1=2', 'a/1=3']);
  t.is(store.lists, 0);
  stop();
});

test('kv.watch: with onOutage, it survives a long outage and reports it once', async (t) => {
  const store = new Store();
  store.put('a/deleted', '1');
  const stage = store.scene();
  const outages: string[] = [];
  const { got, stop } = await watch(stage, { onOutage: (error) => outages.push(error.message) });
  await pass(stage.clock, 20);
  const handler = stage.servers.handlers.get(A);
  stage.servers.handlers.delete(A);
  await pass(stage.clock, 120_000, 10);
  t.is(outages.length, 1, 'reported once');
  t.regex(outages[0] ?? '', /no response within/);
  store.put('a/deleted', null);
  store.forget();
  if (handler !== undefined) stage.servers.handlers.set(A, handler);
  await pass(stage.clock, 13_000, 2);
  t.deepEqual(got, ['a/deleted=-']);
  stop();
});

test('kv.watch: when another cluster responds, the watch stops waiting for the old one and yields the new one’s keys', async (t) => {
  const store = new Store();
  store.put('a/1', 'before');
  const stage = store.scene();
  const { got, stop } = await watch(stage, {});
  await pass(stage.clock, 100);
  // A new cluster counts revisions from zero, and knows nothing of the long poll.
  store.revision = 0;
  store.changes = [];
  store.put('a/1', 'after');
  stage.servers.found(A, true, true);
  await pass(stage.clock, 100);
  t.deepEqual(got, ['a/1=after']);
  stop();
});

for (const begins of ['with what is there', 'with a list after a gap'] as const) {
  test(`kv.watch: notices a new cluster that responded while the caller was busy, when it began ${begins}`, async (t) => {
    const store = new Store();
    for (let number = 0; number < 9; number++) store.put('a/1', `${number}`);
    store.forget();
    const { clock, client, servers } = store.scene();
    const isInitial = begins === 'with what is there';
    const watching = client.kv.watch('', isInitial ? { initial: true } : { since: 1, keys: [] });
    t.is((await settled(clock, watching.next())).value?.value, '8');
    store.revision = 0;
    store.forget();
    store.put('a/1', 'after');
    servers.found(A, true, true);
    t.is((await settled(clock, watching.next())).value?.value, 'after');
    const next = watching.next();
    await pass(clock, 10);
    store.put('a/1', 'last');
    t.is((await settled(clock, next)).value?.value, 'last');
    await watching.return();
  });
}

test('kv.watch: with since, it yields nothing older than that revision, even if the history was compacted', async (t) => {
  const store = new Store();
  for (const key of ['a/old', 'a/new', 'a/new']) store.put(key, `${store.revision}`);
  store.forget();
  const { clock, client } = store.scene();
  const watching = client.kv.watch('', { since: 1, keys: ['a/old'] });
  t.is((await settled(clock, watching.next())).value?.key, 'a/new');
  const next = watching.next();
  await pass(clock, 10);
  store.put('a/last', 'x');
  t.is((await settled(clock, next)).value?.key, 'a/last');
  await watching.return();
});
