// Single runs of the simulator for the quick tier. simulation.integration.ts has more seeds.

import test from 'ava';
import { runSeed } from '#sim/cli/run-seed.ts';
import { FAULT_KINDS_MIN, LEADERS_MIN } from '#sim/faults/simulation.ts';

test('simulate: a cluster under faults and leader changes keeps its invariants and stays linearizable', async (t) => {
  const { failure, verdict, leaders, faults } = await runSeed(6);
  t.is(failure, null);
  t.is(verdict, 'linearizable');
  t.true(leaders >= LEADERS_MIN && Object.keys(faults).length >= FAULT_KINDS_MIN);
});

test('a seed of the recipe simulation finds no violation', async (t) => {
  t.is((await runSeed(1, { scenarios: ['recipes'] })).failure, null);
});
