// Listings from servers that keep nothing between pages, as after a change of the leader.

import test from 'ava';
import { UnavailableError } from '#core/base/errors.ts';
import { Prng } from '#core/base/prng.ts';
import type { KvEntry } from '#core/wire/client-messages.ts';
import { A, type Handler, pass, settled } from '../support/fake-servers.ts';
import { Store } from '../support/fake-store.ts';

/** A server that pins no listing. `between` runs after each request that it serves. */
function unpinned(store: Store, between: () => void) {
  const stage = store.scene();
  const serve = stage.servers.handlers.get(A) as Handler;
  stage.servers.handlers.set(A, (request, reply, sent) => {
    serve(request, reply, sent);
    between();
  });
  return stage;
}

function filled(keys: number): Store {
  const store = new Store();
  for (let key = 0; key < keys; key++) store.put(`a/${key}`, 'first');
  return store;
}

test('kv.snapshot: shows exactly its revision while keys are created, changed and deleted between the pages', async (t) => {
  for (let seed = 1; seed <= 30; seed++) {
    const prng = new Prng(seed);
    const store = filled(10);
    const states = new Map<number, KvEntry[]>();
    const transaction = (): void => {
      for (let count = prng.between(0, 4); count > 0; count--)
        store.put(
          `${prng.pick(['a', 'a', 'b'])}/${prng.between(0, 14)}`,
          prng.chance(0.4) ? null : `${count}`,
        );
      if (prng.chance(0.05)) store.forget();
      const entries = [...store.entries.values()].filter(({ key }) => key.startsWith('a/'));
      states.set(
        store.revision,
        entries.sort((a, b) => (a.key < b.key ? -1 : 1)),
      );
    };
    transaction();
    const { clock, client } = unpinned(store, transaction);
    const { revision, entries } = await settled(clock, client.kv.snapshot('a/'));
    t.deepEqual(entries, states.get(revision), `seed ${seed}`);
  }
});

test('kv.snapshot: fails instead of mixing revisions if the changes between two pages are always compacted', async (t) => {
  const store = filled(4);
  const { clock, client } = unpinned(store, () => {
    store.put('a/0', 'again');
    store.forget();
  });
  await t.throwsAsync(settled(clock, client.kv.snapshot()), {
    instanceOf: UnavailableError,
    message: /changes too fast/,
  });
});

test('kv.snapshot: starts again if another cluster responds between two pages', async (t) => {
  const store = filled(4);
  const { clock, client, servers } = store.scene();
  const onProgress = (): void => {
    if (store.lists > 1) return;
    store.entries.set('a/0', { key: 'a/0', value: 'other', revision: 1 });
    servers.found(A, true, true);
  };
  const { entries } = await settled(clock, client.kv.snapshot('', { onProgress }));
  t.is(entries[0]?.value, 'other');
});

test('kv.snapshot: reads no further page after onProgress has thrown', async (t) => {
  const store = filled(6);
  const { clock, client } = store.scene();
  const onProgress = (characters: number): void => {
    throw new Error(`${characters} characters`);
  };
  await t.throwsAsync(settled(clock, client.kv.snapshot('', { onProgress })), { message: '16 characters' });
  t.is(store.lists, 1);
});

test('kv.watch: reports a gap at once if since is ahead of the cluster', async (t) => {
  const { clock, client } = filled(1).scene();
  let gaps = 0;
  const watching = client.kv.watch('', { since: 50, onGap: () => gaps++ });
  const first = watching.next();
  await pass(clock, 20);
  t.is(gaps, 1);
  t.like((await first).value, { key: 'a/0' });
  await watching.return();
});
