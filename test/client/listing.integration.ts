// Listings of several pages from real servers of earlier releases, which keep nothing between two pages.

import test from 'ava';
import { connect } from '#core/index.ts';
import { startServer } from '../support/processes.ts';
import { release } from '../support/releases.ts';

for (const commit of ['a7961ef', 'f2b6ee89'] as const) {
  test(`listings from a server of ${commit} are complete, and those of keys show one revision`, async (t) => {
    const { address } = await startServer(t, { entry: (await release(commit)).entry });
    await using client = await connect({ servers: [address], insecure: true, timeoutMs: 60_000 });
    await Promise.all(Array.from({ length: 300 }, (_, at) => client.kv.put(`m${at}`, 'x'.repeat(1_000))));
    let isOver = false;
    const round = async (): Promise<void> => {
      for (const key of ['a', 'z']) await client.kv.put(key, '');
    };
    await round();
    const writing = (async () => {
      while (!isOver) await round();
    })();
    for (const stale of [false, true, false, true]) {
      const { entries, revision } = await client.kv.snapshot('', { stale });
      const ends = [entries[0], entries[301]].map((entry) => revision - Number(entry?.revision));
      t.deepEqual(ends.sort(), [0, 1], 'the first and the last key have the two newest revisions');
    }
    isOver = true;
    await writing;
    await Promise.all(Array.from({ length: 120 }, (_, at) => client.lock(`l${at}`, { ttlMs: 600_000 })));
    t.is((await client.locks.list()).length, 120);
    await client.logs.create('listed');
    t.true((await client.logs.list()).some(({ name }) => name === 'listed'));
  });
}
