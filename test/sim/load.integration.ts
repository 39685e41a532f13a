// A sample of the load simulation. fresh.sim.ts runs more seeds.

import test from 'ava';
import { runLoadSeed } from '#sim/cli/run-seed.ts';

const GOALS = [
  ['ten times the appenders that saturate a cluster cost no throughput, lock or leader', 'appenders'],
  ['a saturated cluster completes as many lock cycles as the fastest release', 'earlier-rate'],
  ['the leadership leaves two servers that freeze in turn', 'freezes'],
  ['the same holds beside released servers and clients', 'freezes,mixed-releases'],
] as const;

for (const [title, scenarios] of GOALS)
  test.serial(`load simulation: ${title}`, async (t) => {
    const { failure, measured } = await runLoadSeed(1, { scenarios: scenarios.split(',') });
    t.is(failure, null, `npm run sim -- --load --seed 1 --scenario ${scenarios}`);
    t.log(measured?.join('\n'));
  });

test.serial('load simulation: it finds the faults of 0.11.0', async (t) => {
  for (const [name, missed] of [
    ['readers', /locks lost|elections/],
    ['log-readers', /locks lost|elections/],
    ['earlier-rate', /lock cycles\/s/],
  ] as const) {
    const { failure } = await runLoadSeed(1, { scenarios: [name, 'servers=0.11.0', 'clients=0.11.0'] });
    t.regex(failure ?? 'no violation', missed, name);
  }
});
