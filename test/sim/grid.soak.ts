// No situation may be worse than in one of the last two releases, unless sim/grid/cells.ts gives the reason.

import test from 'ava';
import { samplerOf, TODAY } from '#sim/cli/grid-results.ts';
import { SIMULATED } from '#sim/cli/releases.ts';
import { CELLS, exceptionFor } from '#sim/grid/cells.ts';
import { compare, RULES } from '#sim/grid/comparison.ts';

for (const cell of CELLS)
  test.serial(`grid: ${cell} is no worse than in the last two releases`, async (t) => {
    for (const { version } of SIMULATED.slice(-2)) {
      const findings = await compare(samplerOf(cell), TODAY, version);
      const failures = findings.filter((each) => RULES[each.measure].fails && !exceptionFor(cell, each));
      t.deepEqual(failures, [], `npm run sim:grid -- --cells ${cell}`);
    }
  });
