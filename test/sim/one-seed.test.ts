// One run of the simulator for the quick tier. simulation.integration.ts has more seeds.

import test from 'ava';
import { runSeed } from '#sim/cli/run-seed.ts';
import { FAULT_KINDS_MIN, LEADERS_MIN } from '#sim/simulation.ts';

test('simulate: a cluster under faults and leader changes keeps its invariants and stays linearizable', async (t) => {
  const { failure, verdict, leaders, faults } = await runSeed(6);
  t.is(failure, null);
  t.is(verdict?.verdict, 'linearizable');
  t.true(leaders >= LEADERS_MIN && faults.size >= FAULT_KINDS_MIN);
});
