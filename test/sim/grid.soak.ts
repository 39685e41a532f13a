// No situation may be worse than in the previous release, unless sim/grid/cells.ts gives the reason.

import test from 'ava';
import { PREVIOUS, samplerOf, TODAY } from '#sim/cli/grid-results.ts';
import { CELLS, exceptionFor } from '#sim/grid/cells.ts';
import { compare, RULES } from '#sim/grid/comparison.ts';

for (const cell of CELLS)
  test.serial(`grid: ${cell} is no worse than in the previous release`, async (t) => {
    const findings = await compare(samplerOf(cell), TODAY, PREVIOUS);
    const failures = findings.filter((each) => RULES[each.measure].fails && !exceptionFor(cell, each));
    t.deepEqual(failures, [], `npm run sim:grid -- --cells ${cell}`);
  });
