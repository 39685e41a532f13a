// A watch resumes from a cursor only in the cluster that has issued it.

import test from 'ava';
import { KV_CHANGES_KEPT } from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import type { Client } from '#core/client/client.ts';
import type { WatchOptions } from '#core/client/options/types.ts';
import { inCluster, reasonOf } from '../support/simulated.ts';

const ALONE = { size: 1 };

/** A change of a cluster that no longer exists, and the listing after it. */
const earlier = () =>
  inCluster(
    async ({ a }) => {
      await a.kv.put('guest', 'yes');
      const { value: change } = await a.kv.watch('', { initial: true }).next();
      return JSON.parse(JSON.stringify({ change, snapshot: await a.kv.snapshot(), page: await a.kv.page() }));
    },
    { ...ALONE, prng: new Prng(2) },
  );

async function take(client: Client, count: number, options: WatchOptions) {
  const changes = [];
  for await (const change of client.kv.watch('', options)) if (changes.push(change) === count) break;
  return changes;
}

const linesOf = async (...args: Parameters<typeof take>): Promise<string[]> =>
  (await take(...args)).map(({ key, value }) => `${key}=${value}`);

test('a change, a snapshot and a page keep their cursor in JSON', async (t) => {
  const { change, snapshot, page } = await earlier();
  t.regex(change.cursor, /^1@[0-9a-f]{32}$/);
  t.deepEqual([snapshot.cursor, page.cursor], [change.cursor, change.cursor]);
});

test('a cursor and a revision resume in their own cluster, also with a new client', (t) =>
  inCluster(async ({ cluster, a }) => {
    await a.kv.put('guest', 'yes');
    const { cursor, revision } = await a.kv.snapshot();
    await a.kv.put('friend', 'yes');
    for (const since of [cursor, revision, String(revision)])
      t.deepEqual(await linesOf(cluster.connect().client, 1, { since }), ['friend=yes']);
    for (const since of ['', 'x', '1@', '1@cluster.2', '9'.repeat(16), -1])
      await t.throwsAsync(take(a, 1, { since }), { name: 'UsageError' }, String(since));
  }, ALONE));

for (const isCompacted of [false, true])
  test(`a cursor of another cluster is a gap, with ${isCompacted ? 'compacted' : 'all'} changes there`, async (t) => {
    const since: string = (await earlier()).change.cursor;
    await inCluster(async ({ a }) => {
      for (const key of ['owner', 'child']) await a.kv.put(key, 'yes');
      const writes = Array.from({ length: 128 }, () => ({ put: 'child', value: 'yes' }));
      for (let count = 0; isCompacted && count <= KV_CHANGES_KEPT; count += writes.length)
        await a.write(writes);
      const all = ['owner=yes', 'child=yes'];
      t.is(await reasonOf(take(a, 1, { since })), 'history-trimmed');
      t.deepEqual(await linesOf(a, 3, { since, keys: ['guest', 'owner'] }), ['guest=null', ...all]);
      let gaps = 0;
      t.deepEqual([await linesOf(a, 2, { since, onGap: () => void gaps++ }), gaps], [all, 1]);
    }, ALONE);
  });

test('a watch that stops among the deletions of a gap gets the remaining ones when it resumes', async (t) => {
  const since: string = (await earlier()).change.cursor;
  await inCluster(async ({ a }) => {
    await a.kv.put('owner', 'yes');
    const [first] = await take(a, 1, { since, keys: ['guest', 'friend'] });
    t.deepEqual(await linesOf(a, 2, { since: first?.cursor, keys: ['friend'] }), [
      'friend=null',
      'owner=yes',
    ]);
  }, ALONE);
});
