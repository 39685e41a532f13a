// Watches that are stopped after any change and resumed from it.

import test from 'ava';
import { Prng } from '#core/base/prng.ts';
import type { Client } from '#core/client/client.ts';
import { pass, settled } from '../support/fake-servers.ts';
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
