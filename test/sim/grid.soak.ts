// No situation may be worse than in one of the last two releases, unless sim/grid/cells.ts gives the reason.

import test from 'ava';
import { releasesBefore } from '#sim/cli/findings.ts';
import { samplerOf, TODAY } from '#sim/cli/grid-results.ts';
import { CELLS, exceptionFor, releasesBetterIn } from '#sim/grid/cells.ts';
import { compare, RULES } from '#sim/grid/comparison.ts';

for (const cell of CELLS)
  test.serial(`grid: ${cell} is no worse than in earlier releases`, async (t) => {
    for (const version of releasesBefore(TODAY, releasesBetterIn(cell))) {
      const findings = await compare(samplerOf(cell), TODAY, version);
      const failures = findings.filter((each) => RULES[each.measure].fails && !exceptionFor(cell, each));
      t.deepEqual(failures, [], `npm run sim:grid -- --cells ${cell}`);
    }
  });
