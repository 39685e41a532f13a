// The promise about a folder's history with more seeds, and how far the default budget reaches for steady writers.

import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import test, { type ExecutionContext } from 'ava';
import { readIndex } from '#service-manager/folder/history-index.ts';
import { readHead } from '#service-manager/folder/replay.ts';
import { writeFiles } from '../../cli/folder/support.ts';
import { checkPromise } from './promise.ts';
import { inWorld, MIB, SAVE_INTERVAL_MS } from './world.ts';

const MINUTE_MS = 60_000;

for (const [seed, budgetMib] of [
  [2, 1],
  [3, 1],
  [4, 10],
  [5, 20],
] as const)
  test.serial(`seed ${seed} keeps the promise with a budget of ${budgetMib} MiB`, async (t) => {
    t.timeout(20 * MINUTE_MS);
    t.true((await checkPromise(t, seed, budgetMib * MIB, 3)) > 0);
  });

/** Returns the function that makes the changes of one save interval. */
type Writer = (t: ExecutionContext, folder: string) => (round: number) => void;

const WRITERS: Record<string, Writer> = {
  'one SQLite insert a second': (t, folder) => {
    const db = new DatabaseSync(join(folder, 'db'));
    t.teardown(() => db.close());
    db.exec('pragma journal_mode = wal; create table t(x)');
    return () => db.exec('insert into t values (hex(randomblob(50)));'.repeat(SAVE_INTERVAL_MS / 1_000));
  },
  '100 kB of random bytes every 10 s': (_t, folder) => (round) => {
    if (round % 2 === 0) writeFiles(folder, { state: randomBytes(100_000) });
  },
};

for (const [name, writer] of Object.entries(WRITERS))
  test.serial(`with ${name}, the history reaches back more than an hour`, (t) => {
    t.timeout(30 * MINUTE_MS);
    return inWorld(t, {}, async (world) => {
      const { cluster, client } = world;
      const holder = await world.first({ settings: '' });
      const write = writer(t, holder.path);
      const [startMs, beginnings] = [world.now(), new Map([['0 0', world.now()]])];
      let reachMs = 150 * MINUTE_MS;
      for (let round = 0; round * SAVE_INTERVAL_MS < 150 * MINUTE_MS; round++) {
        await cluster.pause(startMs + round * SAVE_INTERVAL_MS - world.now());
        write(round);
        await holder.save();
        const head = (await readHead(client, world.name)).head!;
        if (!beginnings.has(`${head.side} ${head.from}`))
          beginnings.set(`${head.side} ${head.from}`, head.savedAt);
        if (round % 12 !== 0) continue;
        const [oldest = head] = (await readIndex(client, world.name)).chains;
        const oldestMs = beginnings.get(`${oldest.side} ${oldest.from}`)!;
        if (oldestMs > startMs) reachMs = Math.min(reachMs, world.now() - oldestMs);
      }
      const storedMib = (await world.logBytes()) / MIB;
      t.log(
        `reach: at least ${Math.floor(reachMs / MINUTE_MS)} of 150 min; ${beginnings.size} chains; ${storedMib.toFixed(1)} MiB`,
      );
      t.true(reachMs > 60 * MINUTE_MS);
      t.true(storedMib < 72);
    });
  });
