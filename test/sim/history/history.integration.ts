// The promise about a folder's history, in simulated time. history.sim.ts runs more seeds, and hours of steady writers.

import { randomBytes } from 'node:crypto';
import test from 'ava';
import { readIndex } from '#service-manager/folder/history-index.ts';
import { readFiles, writeFiles } from '../../cli/folder/support.ts';
import { checkPromise } from './promise.ts';
import { inWorld, MIB, SAVE_INTERVAL_MS, type World } from './world.ts';

const countChains = async ({ client, name }: World): Promise<number> =>
  (await readIndex(client, name)).chains.length;

/** The holder has one earlier chain. */
async function withHistory(world: World) {
  const holder = await world.first({ a: '' });
  while ((await countChains(world)) === 0) {
    writeFiles(holder.path, { a: randomBytes(MIB) });
    await holder.save();
    await world.cluster.pause(SAVE_INTERVAL_MS);
  }
  return holder;
}

test.serial('no change, takeover, restore or wrong clock costs a save within the budget', async (t) => {
  t.true((await checkPromise(t, 1, 6 * MIB, 1)) > 0);
});

test.serial('the history of an idle service gives way before the disk is full, and the holder says so', (t) =>
  inWorld(t, {}, async (world) => {
    const [holder, { disk }] = [await withHistory(world), world.cluster.servers[0]!];
    for (const [freeBytes, chains] of [
      [60 * MIB, 1],
      [30 * MIB, 0],
    ] as const) {
      disk.capacityBytes = disk.usedBytes + freeBytes;
      for (let minute = 0; minute < 2; minute++) await world.cluster.pause(60_000).then(() => holder.save());
      t.is(await countChains(world), chains);
    }
    t.regex(holder.messages.join(), /disk is nearly full/);
    t.deepEqual(await world.saved(), readFiles(holder.path));
  }),
);

test.serial('a disk that is suddenly full costs the history, and the saves resume', (t) =>
  inWorld(t, {}, async (world) => {
    const [holder, { disk }] = [await withHistory(world), world.cluster.servers[0]!];
    // Another program also takes what the server frees of its Raft log.
    for (let round = 0; round < 4; round++) {
      disk.capacityBytes = disk.usedBytes;
      await world.cluster.pause(SAVE_INTERVAL_MS);
    }
    writeFiles(holder.path, { b: randomBytes(MIB) });
    await t.throwsAsync(holder.save(), { message: /disk is full/ });
    t.is(await countChains(world), 0);
    await world.cluster.pause(30_000);
    await holder.save();
    t.deepEqual(await world.saved(), readFiles(holder.path));
  }),
);

test.serial('a service that keeps failing neither loses its history nor piles up abandoned chains', (t) =>
  inWorld(t, {}, async (world) => {
    let holder = await withHistory(world);
    writeFiles(holder.path, { zeros: Buffer.alloc(5 * MIB) });
    const before = await world.logBytes();
    for (let term = 0; term < 6; term++) {
      await holder.save();
      await world.cluster.pause(SAVE_INTERVAL_MS);
      await (term % 2 === 0 ? holder.stop() : holder.crash());
      holder = await world.hold(holder.path);
    }
    t.is(Math.round(((await world.logBytes()) - before) / MIB), 1);
    t.is(await countChains(world), 1);
  }),
);
