// Contract tests: the in-memory and bramble storage backends of examples/feed must behave identically.

import test from 'ava';
import type { Client } from '#core/index.ts';
import { ClusterAccounts } from '../../examples/feed/storage/accounts.ts';
import type { AccountStorage, PostStorage } from '../../examples/feed/storage/interface.ts';
import { MemoryAccounts, MemoryPosts } from '../../examples/feed/storage/memory.ts';
import { ClusterPosts } from '../../examples/feed/storage/posts.ts';
import { connectTo, sharedServer } from '../support/processes.ts';

const server = sharedServer(test);

async function open(t: { teardown(undo: () => Promise<void>): void }): Promise<Client> {
  const client = await connectTo(t, server());
  return client;
}

const account = (name: string, identity: string | null = null) => ({ name, identity, password: null });

/** Two instances of each backend, as two processes of a service would have. */
const accountStorages: Record<string, (client: Client) => [AccountStorage, AccountStorage]> = {
  memory: () => {
    const one = new MemoryAccounts();
    return [one, one];
  },
  bramble: (client) => [new ClusterAccounts(client), new ClusterAccounts(client)],
};

for (const [kind, make] of Object.entries(accountStorages)) {
  test(`accounts in ${kind}: when two users register the same name at once, only one gets it`, async (t) => {
    const [one, other] = make(await open(t));
    const made = await Promise.all([one.create(account('ann')), other.create(account('ann', 'provider 1'))]);
    t.deepEqual([...made].sort(), [false, true]);
    t.is((await one.findIdentity('provider 1'))?.name ?? null, made[1] ? 'ann' : null, 'all or none');
    t.is((await other.find('ann'))?.name, 'ann');
    t.is(await other.find('nobody'), null);
    t.true(await other.create(account('bob', 'provider 2')));
    t.false(await other.create(account('bob2', 'provider 2')), 'an identity has one account');
    t.is(await one.find('bob2'), null);
  });

  test(`accounts in ${kind}: when two tabs follow authors at the same time, no change is lost`, async (t) => {
    const [one, other] = make(await open(t));
    t.deepEqual(await one.following('cid'), []);
    await Promise.all(
      Array.from({ length: 10 }, (_, at) => (at % 2 === 0 ? one : other).follow('cid', `friend${at}`, true)),
    );
    await one.follow('cid', 'friend3', true);
    await other.follow('cid', 'friend4', false);
    await other.follow('cid', 'friend4', false);
    t.deepEqual(
      await one.following('cid'),
      [0, 1, 2, 3, 5, 6, 7, 8, 9].map((at) => `friend${at}`),
    );
  });

  test(`accounts in ${kind}: each name has a limited number of login attempts, and a released attempt can be reused`, async (t) => {
    const [one, other] = make(await open(t));
    const first = await one.reserveAttempt('dan', 2);
    t.truthy(first);
    t.truthy(await other.reserveAttempt('dan', 2));
    t.is(await one.reserveAttempt('dan', 2), null);
    t.truthy(await one.reserveAttempt('eve', 2), 'another name has tries of its own');
    await first?.release();
    t.truthy(await other.reserveAttempt('dan', 2));
    t.is(await other.reserveAttempt('dan', 2), null);
  });
}

const postStorages: Record<string, (client: Client) => Promise<[PostStorage, PostStorage]>> = {
  memory: async () => {
    const one = new MemoryPosts();
    return [one, one];
  },
  bramble: async (client) => {
    const fail = (): void => {};
    return [await ClusterPosts.open(client, fail), await ClusterPosts.open(client, fail)];
  },
};

for (const [kind, make] of Object.entries(postStorages)) {
  test(`posts in ${kind}: a form posts only once, even if several services receive it or it is resubmitted later`, async (t) => {
    const [one, other] = await make(await open(t));
    const drafts = Array.from({ length: 20 }, (_, at) => ({
      author: 'ann',
      text: 'hello',
      at,
      form: 'form 1',
    }));
    const posts = await Promise.all(drafts.map((draft, at) => (at % 2 === 0 ? one : other).add(draft)));
    t.is(new Set(posts.map(({ id }) => id)).size, 1);
    const second = await other.add({ author: 'bob', text: 'hello', at: 1, form: 'form 2' });
    t.true(second.id > posts[0]!.id);
    t.is((await one.add({ ...drafts[0]!, at: 99 })).id, posts[0]!.id);
    const all = await one.read({ authors: null, limit: 10 });
    t.deepEqual(
      all.map(({ author }) => author),
      ['bob', 'ann'],
    );
    t.deepEqual(await other.read({ authors: new Set(['ann']), limit: 10 }), all.slice(1));
    t.deepEqual(await other.read({ authors: null, before: second.id, limit: 10 }), all.slice(1));
    t.deepEqual(await other.read({ authors: null, limit: 1 }), all.slice(0, 1));

    const stop = new AbortController();
    const seen: string[] = [];
    const watching = (async () => {
      for await (const { text } of one.watch(second.id, stop.signal)) {
        seen.push(text);
        if (seen.length === 3) stop.abort();
      }
    })();
    for (const text of ['third', 'fourth']) await other.add({ author: 'ann', text, at: 1, form: text });
    await watching;
    t.deepEqual(seen, ['hello', 'third', 'fourth']);
  });
}
