// Watches that are stopped after any change and resumed from it.

import test from 'ava';
import { sleep } from '#core/base/ports.ts';
import { Prng } from '#core/base/prng.ts';
import type { Client } from '#core/client/client.ts';
import { A, pass, settled } from '../support/fake-servers.ts';
import { Store } from '../support/fake-store.ts';

/** Mirrors the keys through a watch. It stops the watch at random, and resumes from the last revision that it saw. */
class View {
  readonly values = new Map<string, string>();
  readonly #client: Client;
  readonly #prng: Prng;
  #since: number | undefined;
  #stop: AbortController | null = null;

  constructor(client: Client, prng: Prng) {
    this.#client = client;
    this.#prng = prng;
  }

  async look(): Promise<void> {
    for (;;) {
      this.#stop = new AbortController();
      const begin =
        this.#since === undefined ? { initial: true } : { since: this.#since, keys: this.values.keys() };
      const changes = this.#client.kv.watch('', { ...begin, signal: this.#stop.signal });
      for await (const { key, value, revision } of changes) {
        if (value === null) this.values.delete(key);
        else this.values.set(key, value);
        this.#since = revision;
        if (this.#prng.chance(0.3)) break;
      }
    }
  }

  end(): void {
    this.#stop?.abort();
  }
}

test('kv.watch: a watch that resumes from any revision ends up with the current keys, however many changes it missed', async (t) => {
  for (let seed = 1; seed <= 30; seed++) {
    const prng = new Prng(seed);
    const store = new Store();
    const { clock, client } = store.scene();
    const change = (): void =>
      store.put(`${prng.between(0, 12)}`, prng.chance(0.4) ? null : `${store.revision}`);
    for (let count = 0; count < 10; count++) change();
    const view = new View(client, prng.fork());
    const looking = view.look().catch(() => {});
    for (let round = 0; round < 8; round++) {
      for (let count = prng.between(1, 30); count > 0; count--) change();
      store.forget(prng.between(0, 12));
      await pass(clock, prng.between(1, 12));
    }
    await pass(clock, 300);
    const there = [...store.entries.values()].map(({ key, value }) => [key, value]);
    t.deepEqual([...view.values].sort(), there.sort(), `seed ${seed}`);
    view.end();
    await settled(clock, looking);
  }
});

test('kv.watch: after a gap, each deletion that the servers still remember comes with its own revision', async (t) => {
  const store = new Store();
  for (const key of ['a', 'b', 'c', 'd']) store.put(key, 'old');
  const { clock, client } = store.scene();
  const watching = client.kv.watch('', { initial: true });
  for (let count = 0; count < 4; count++) await settled(clock, watching.next());
  for (let count = 0; count < 9; count++) store.put('x', `${count}`);
  for (const key of ['b', 'a', 'c']) store.put(key, null);
  store.forget(5);
  const first = (await settled(clock, watching.next())).value;
  t.like(first, { key: 'x', revision: 13 });
  t.like((await settled(clock, watching.next())).value, { key: 'b', value: null, revision: 14 });
  await watching.return();
  const resumed = client.kv.watch('', { since: 14 });
  for (const key of ['a', 'c']) t.like((await settled(clock, resumed.next())).value, { key, value: null });
  await resumed.return();
});

/** A caller has these three keys, as of revision 3. The servers have compacted what happened to them since. */
function storeWithGap(): Store {
  const store = new Store();
  for (const key of ['unchanged', 'changed', 'deleted']) store.put(key, 'old');
  store.put('deleted', null);
  store.put('changed', 'new');
  store.forget();
  return store;
}

for (const latest of [false, true])
  test(`kv.watch${latest ? ' with latest' : ''}: awaits onGap, and then yields all current keys`, async (t) => {
    const { clock, client } = storeWithGap().scene();
    const events: string[] = [];
    const onGap = () => sleep(clock, 8_000).then(() => events.push('gap'));
    const watching = client.kv.watch('', { since: 3, latest, onGap });
    for (let count = 0; count < 2; count++) events.push((await settled(clock, watching.next())).value!.key);
    t.deepEqual(events, ['gap', 'unchanged', 'changed']);
    await watching.return();
  });

test('kv.watch: fails with an onGap that rejects, and can be closed by an onGap that waits for that', async (t) => {
  const { clock, client } = storeWithGap().scene();
  const failing = client.kv.watch('', { since: 3, onGap: () => Promise.reject(new Error('no rebuild')) });
  await t.throwsAsync(settled(clock, failing.next()), { message: 'no rebuild' });
  const closed: AsyncGenerator = client.kv.watch('', { since: 3, onGap: () => closed.return(undefined) });
  t.like(await settled(clock, closed.next()), { done: true });
});

test('kv.watch: without keys and onGap it fails at a gap, before it yields a later change', async (t) => {
  // The revision 99 is of another cluster.
  for (const [since, message] of [
    [3, /may have missed deletions, because the servers have compacted the changes after revision 3/],
    [99, /may have missed deletions, because a different or restored cluster responds/],
  ] as const) {
    for (const options of [{}, { latest: true }, { onOutage: () => {} }]) {
      const { clock, client } = storeWithGap().scene();
      const watching = client.kv.watch('', { since, ...options });
      t.like(await t.throwsAsync(settled(clock, watching.next()), { message }), {
        code: 8,
        reason: 'history-trimmed',
      });
    }
  }
});

test('kv.watch: a resumed watch also fails at a gap that it meets later', async (t) => {
  const store = storeWithGap();
  const { clock, client } = store.scene();
  const watching = client.kv.watch('', { since: store.revision });
  store.put('next', 'new');
  t.like((await settled(clock, watching.next())).value, { key: 'next' });
  store.put('unchanged', null);
  store.forget();
  t.like(await t.throwsAsync(settled(clock, watching.next())), { reason: 'history-trimmed' });
});

test('kv.watch: with keys it yields the compacted deletions, and then only what changed', async (t) => {
  const { clock, client } = storeWithGap().scene();
  await using watching = client.kv.watch('', { since: 3, keys: ['unchanged', 'changed', 'deleted'] });
  for (const change of [
    { key: 'deleted', value: null },
    { key: 'changed', value: 'new' },
  ]) {
    t.like((await settled(clock, watching.next())).value, change);
  }
});

test('kv.watch with latest: reports the compacted deletion of a key that it yielded ahead of its changes', async (t) => {
  const store = new Store();
  for (const key of ['a', 'b']) store.put(key, 'old');
  const { clock, client } = store.scene();
  const watching = client.kv.watch('', { initial: true, latest: true });
  const next = async () => (await settled(clock, watching.next())).value;
  for (let count = 0; count < 2; count++) await next();
  store.put('a', 'new');
  store.put('b', null);
  t.like(await next(), { key: 'a' });
  store.put('b', 'again');
  t.like(await next(), { key: 'b', value: 'again' });
  store.put('b', null);
  store.forget();
  t.like(await next(), { key: 'b', value: null });
  await watching.return();
});

for (const latest of [false, true])
  test(`kv.watch: with initial and latest: ${latest}, first deletes the given keys that are gone`, async (t) => {
    const store = new Store();
    store.put('kept', 'old');
    const { clock, client } = store.scene();
    const watching = client.kv.watch('', { initial: true, latest, keys: ['gone', 'kept'] });
    const next = async () => (await settled(clock, watching.next())).value;
    t.deepEqual(await next(), { key: 'gone', value: null, revision: 0 });
    t.like(await next(), { key: 'kept', value: 'old' });
    store.put('kept', 'new');
    store.forget();
    t.like(await next(), { key: 'kept', value: 'new' });
    await watching.return();
  });

test('kv.watch: reports the gap before any change of a different cluster', async (t) => {
  const store = new Store();
  store.put('a', 'old');
  const { clock, servers, client } = store.scene();
  const events: string[] = [];
  const watching = client.kv.watch('', { since: 1, onGap: () => void events.push('gap') });
  const first = watching.next();
  await pass(clock, 100);
  servers.found(A, true, true);
  store.put('b', 'new');
  events.push((await settled(clock, first)).value!.key);
  t.deepEqual(events, ['gap', 'a']);
  await watching.return();
});
