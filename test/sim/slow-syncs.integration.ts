// The number of fsyncs that a lock cycle waits for on slow disks, in simulated time.

import test from 'ava';
import type { Client } from '#core/client/client.ts';
import { Cluster, simulated } from '../support/simulated.ts';

const SYNC_MS = 15;
const SECONDS = 2;

/** Lock cycles per second, for callers that each have their own lock. */
function cyclesPerSecond(callers: number): number {
  const cluster = Cluster.formed(1, { latencyMs: [0.1, 0.3], syncMs: [0.97 * SYNC_MS, 1.03 * SYNC_MS] });
  let cycles = 0;
  const repeat = async (client: Client, caller: number): Promise<void> => {
    for (;;) {
      const lock = await client.lock(`lock-${caller}`);
      await lock.release();
      cycles++;
    }
  };
  cluster.client(async (client) => {
    await Promise.all(Array.from({ length: callers }, (_, caller) => repeat(client, caller)));
  });
  cluster.advance(1_000);
  const before = cycles;
  cluster.advance(SECONDS * 1_000);
  return (cycles - before) / SECONDS;
}

for (const callers of [1, 64]) {
  test(`lock and release: ${callers} at once wait for little more than one sync`, async (t) => {
    const rate = await simulated(() => cyclesPerSecond(callers));
    const syncs = (callers * 1_000) / rate / SYNC_MS;
    t.log(`${rate.toFixed(0)} cycles per second, ${syncs.toFixed(2)} syncs each`);
    t.true(syncs < 1.4);
  });
}
