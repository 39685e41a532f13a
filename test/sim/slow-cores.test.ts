// Servers that share their cores with other work, in simulated time: each runs briefly and then stalls for longer.

import test from 'ava';
import { Cluster, simulated } from '../support/simulated.ts';

const RUNS_MS = 20;
const STANDS_STILL_MS = 380;

/** Counts the new terms and the lost locks in half a minute without any fault. */
function sharedCores(seed: number): { readonly terms: number; readonly lost: number } {
  const cluster = Cluster.formed(seed);
  const { events, prng, servers } = cluster;
  const about = (ms: number): number => ms * (0.7 + 0.6 * prng.fraction());
  for (const { life } of servers) {
    if (life === null) throw new Error('a server has not started');
    const standStill = (): void => {
      life.paused = true;
      events.after(about(STANDS_STILL_MS), null, () => {
        events.resume(life);
        events.after(about(RUNS_MS), null, standStill);
      });
    };
    events.after(about(RUNS_MS), null, standStill);
  }
  // The servers first have to measure how late their timers fire.
  cluster.advance(5_000);
  const { term } = cluster;
  let lost = 0;
  cluster.client(async (client) => {
    for (; ; lost++) {
      const { signal } = await client.lock('lock');
      await new Promise((resolve) => signal.addEventListener('abort', resolve));
    }
  });
  cluster.advance(30_000);
  return { terms: cluster.term - term, lost };
}

test('servers that are stalled most of the time keep one leader, and their clients keep their locks', async (t) => {
  for (let seed = 1; seed <= 3; seed++) {
    t.deepEqual(await simulated(() => sharedCores(seed)), { terms: 0, lost: 0 }, `seed ${seed}`);
  }
});
