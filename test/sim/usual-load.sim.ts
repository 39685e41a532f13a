// A delay that a client has not caused must not close its request window, but one that it causes must. All times are
// simulated.

import test from 'ava';
import { samplerOf, TODAY } from '#sim/cli/grid-results.ts';
import type { Load } from '#sim/search/calls.ts';
import type { Change } from '#sim/search/changes.ts';

const READS = { type: 'steady', call: 'read', clients: 1, perSecond: 20, timeoutMs: 2_000 } as const;
const DELAY = { type: 'delay', of: 'clients', roundTripMs: 300, shape: 'wave', atMs: 1_000 } as const;

async function run(load: Load, change: Change) {
  const [result] = await samplerOf({ type: 'calls', load, changes: [change] })(TODAY, 1);
  return result!;
}

// biome-ignore format: one row for each situation
const FOREIGN_DELAYS: readonly [string, Load, Change, waitMsMax: number][] = [
  ['a varying delay', READS, DELAY, 700],
  ['a delay that builds up', READS, { ...DELAY, shape: 'ramp' }, 700],
  ['a delay of writes', { ...READS, call: 'write', perSecond: 40 }, { ...DELAY, shape: 'ramp' }, 400],
  ['a delay between the servers', { ...READS, perSecond: 100 }, { ...DELAY, of: 'servers', shape: 'ramp' }, 700],
  ['a varying delay between the servers', { ...READS, clients: 20, perSecond: 550 }, { ...DELAY, of: 'servers', roundTripMs: 120 }, 700],
  ['the loss of the near follower', READS, { type: 'near-follower-off', roundTripMs: 120, atMs: 1_000 }, 500],
  ['a read has gone to the dead follower', { ...READS, perSecond: 50 }, { type: 'near-follower-off', roundTripMs: 500, atMs: 2_400 }, 1_500],
];

for (const [cause, load, change, waitMsMax] of FOREIGN_DELAYS)
  test.serial(`a light load forms no backlog after ${cause}`, async (t) => {
    const { failedCalls, loadWaitMs } = await run(load, change);
    t.is(failedCalls, 0);
    t.true(loadWaitMs! <= waitMsMax, `${loadWaitMs} ms`);
  });

test.serial('no call fails while a client finds out that a long delay is not its own', async (t) => {
  const change = { ...DELAY, shape: 'ramp', roundTripMs: 500, atMs: 300 } as const;
  t.like(await run({ ...READS, perSecond: 50 }, change), { failedCalls: 0 });
});

for (const shape of ['step', 'wave', 'ramp'] as const) {
  test.serial(`a load that begins together with a delay forms no backlog: ${shape}`, async (t) => {
    const changes = [{ ...DELAY, shape, atMs: 0 }];
    for (const { loadWaitMs } of await samplerOf({ type: 'calls', load: READS, changes })(TODAY, 4))
      t.true(loadWaitMs! <= 1_000, `${loadWaitMs} ms`);
  });

  // A loss among the first late requests looks like an overflow, and a single call can lose all of its attempts.
  test.serial(`a delay with light loss rarely closes the window: ${shape}`, async (t) => {
    const changes = [
      { ...DELAY, shape },
      { type: 'loss', of: 'clients', fraction: 0.05, atMs: 0 },
    ] as const;
    const results = await samplerOf({ type: 'calls', load: READS, changes })(TODAY, 8);
    const failed = results.map(({ failedCalls }) => failedCalls!);
    t.true(failed.filter((count) => count > 1).length <= 2, `failed calls: ${failed}`);
  });
}

const LOST_CAPACITIES: readonly [string, Change][] = [
  ['link', { type: 'low-rate', of: 'clients', bytesPerMs: 10, atMs: 1_500 }],
  ['leader', { type: 'slow-servers', datagramMs: 4, atMs: 1_500 }],
];

for (const [part, change] of LOST_CAPACITIES)
  test.serial(`a usual load that the ${part} can no longer carry stops no job under a lock`, async (t) => {
    const load = { ...READS, clients: 5, perSecond: 300, timeoutMs: 10_000 };
    t.like(await run(load, change), { stoppedJobs: 0, elections: 0 });
  });

// biome-ignore format: one row for each situation
const BANDWIDTH_DROPS: readonly [string, clients: number, perSecond: number, bytesPerMs: number, queueMs: number][] = [
  ['far below one client’s load', 1, 100, 4, 200],
  ['slightly below one client’s load', 1, 100, 6, 200],
  ['below the load of five clients', 5, 100, 5, 200],
  ['below the load of 30 clients', 30, 200, 12, 200],
];

for (const [extent, clients, perSecond, bytesPerMs, queueMs] of BANDWIDTH_DROPS)
  test.serial(`the holders on a link rarely lose their locks if its bandwidth drops ${extent}`, async (t) => {
    const load = { ...READS, clients, perSecond, timeoutMs: 10_000 };
    const changes = [{ type: 'low-rate', of: 'clients', bytesPerMs, queueMs, atMs: 1_500 }] as const;
    const results = await samplerOf({ type: 'calls', load, changes })(TODAY, 20);
    // The full queue drops renewals by chance, which harms a holder in up to 7 of 100 runs.
    const harmed = results.filter(({ lostLocks, stoppedJobs }) => lostLocks !== 0 || stoppedJobs !== 0);
    t.true(harmed.length <= 4, `${harmed.length} runs`);
  });

test.serial(
  'distant holders keep their locks through a dropout that leaves time for one renewal',
  async (t) => {
    const dropout = { type: 'loss', of: 'clients', fraction: 1, atMs: 3_500, forMs: 900 } as const;
    const changes = [dropout, { ...DELAY, shape: 'step' }] as const;
    for (const result of await samplerOf({ type: 'calls', load: READS, changes })(TODAY, 4))
      t.like(result, { lostLocks: 0 });
  },
);
