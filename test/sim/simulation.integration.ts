// The simulator itself: a few seeds run without a violation, and a seed gives the same trace each time.

import test from 'ava';
import { runSeed } from '#sim/cli/run-seed.ts';
import { ENTRIES_MIN, FAULT_KINDS_MIN, LEADERS_MIN } from '#sim/faults/simulation.ts';

test('simulate: a few seeds find no violation, and each reaches the minimum coverage', async (t) => {
  for (const seed of [1, 2, 3]) {
    const run = await runSeed(seed);
    t.is(run.failure, null, `seed ${seed}`);
    t.is(run.verdict, 'linearizable', `seed ${seed}`);
    t.true(
      run.leaders >= LEADERS_MIN &&
        run.entries >= ENTRIES_MIN &&
        Object.keys(run.faults).length >= FAULT_KINDS_MIN,
      `seed ${seed}`,
    );
    t.log(
      `seed ${seed}: ${run.leaders} leaders, ${run.entries} entries, ${Object.keys(run.faults).join(', ')}`,
    );
  }
});

test('simulate: a seed gives the same trace each time, whatever ran before', async (t) => {
  const first = await runSeed(4);
  await runSeed(5, { faults: [] });
  const again = await runSeed(4);
  t.is(again.trace, first.trace);
  t.deepEqual(again.history, first.history);
});

test.serial(
  'simulate: the leader gets time to delete an ephemeral key that is created after its lease has expired',
  async (t) => {
    // In the first run the client is partitioned while it creates the key. In the second it is suspended.
    t.is((await runSeed(3_042_370_464_011, { faults: [0, 3, 4], scenarios: ['power-cut'] })).failure, null);
    t.is(
      (
        await runSeed(3_042_370_464_150, {
          faults: [3, 5, 6, 8],
          scenarios: ['stale-reader', 'five-servers'],
        })
      ).failure,
      null,
    );
  },
);

test.serial(
  'simulate: the leader may return its cached result for a late duplicate of a change that has since been undone',
  async (t) => {
    t.is(
      (await runSeed(7_200_000_000_449, { faults: [0, 1, 3, 4, 5, 7, 9], scenarios: ['rare-operations'] }))
        .failure,
      null,
    );
  },
);

test.serial(
  'simulate: the leader may wait for a release in its log before it ends a lock that was entered twice',
  async (t) => {
    t.is(
      (await runSeed(2_505_103_346_385, { faults: [0, 1, 2, 6, 10, 11], scenarios: ['rare-operations'] }))
        .failure,
      null,
    );
  },
);

test.serial(
  'simulate: a new leader may grant an expired lock to a waiter that crashed just before',
  async (t) => {
    t.is((await runSeed(344_315_064_100, { scenarios: ['unapplied-entries', 'long-run'] })).failure, null);
  },
);

test.serial(
  'simulate: the previous release runs beside this one, through upgrades, rollbacks and idleness',
  async (t) => {
    const faults: string[] = [];
    for (const seed of [1, 2, 3]) {
      const run = await runSeed(seed, { scenarios: ['mixed-releases', 'idle'] });
      t.is(run.failure, null, `seed ${seed}`);
      faults.push(...Object.keys(run.faults));
    }
    t.true(faults.includes('upgrade') && faults.includes('rollback'));
  },
);

test.serial(
  'simulate: the recipes keep their guarantees on the servers of the previous release',
  async (t) => {
    for (const seed of [1, 2])
      t.is((await runSeed(seed, { scenarios: ['recipes', 'mixed-releases'] })).failure, null, `seed ${seed}`);
  },
);

test('simulate: an unknown scenario is refused with the known names', async (t) => {
  await t.throwsAsync(runSeed(1, { scenarios: ['idel'] }), { message: /no scenario "idel".* idle,/ });
});

test.serial(
  'simulate: a scenario starts only after the leader has noticed that full disks have room',
  async (t) => {
    t.is((await runSeed(1_381_942_622_017, { faults: [0, 1, 2, 4, 5] })).failure, null);
  },
);

test.serial('simulate: state machines are compared only at the same applied index', async (t) => {
  t.is((await runSeed(2_080_175_009_009, { faults: [3, 5, 6, 11] })).failure, null);
});
