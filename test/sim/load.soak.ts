// A sample of the load simulation. fresh.soak.ts runs more seeds.

import test from 'ava';
import { runLoadSeed } from '#sim/cli/run-seed.ts';

const GOALS = [
  ['ten times the lock clients that saturate a cluster cost no throughput, lock or leader', 'lock-clients'],
  ['ten times the appenders that saturate a cluster cost no throughput, lock or leader', 'appenders'],
  ['170 busy readers cost no throughput, lock or leader', 'readers'],
  ['120 lock clients that start in one instant cost no throughput, lock or leader', 'lock-burst'],
  // Clients up to 0.11.0 retransmit without a budget. A crowd of them costs locks in some seeds, so nothing is promised.
  ['lock clients of 0.12.0 cost no throughput, lock or leader', 'lock-clients,clients=0.12.0'],
  ['busy readers cost servers of 0.12.0 no throughput, lock or leader', 'readers,servers=0.12.0'],
  ['a saturated cluster completes as many lock cycles as the fastest release', 'earlier-rate'],
  ['log readers on a slow link cost no lock or leader', 'log-readers'],
  ['log readers and a backup on a slow link cost no lock or leader', 'backup'],
  ['log readers and a snapshot on a slow link cost no lock or leader', 'snapshot'],
  ['a snapshot on a slow link costs no lock or leader beside earlier releases', 'snapshot,mixed-releases'],
  ['the leadership leaves two servers that freeze in turn', 'freezes'],
  ['the leadership leaves two servers that freeze in turn beside earlier releases', 'freezes,mixed-releases'],
] as const;

for (const [title, scenarios] of GOALS)
  test.serial(`load simulation: ${title}`, async (t) => {
    const { failure, measured } = await runLoadSeed(1, { scenarios: scenarios.split(',') });
    t.is(failure, null, `npm run sim -- --load --seed 1 --scenario ${scenarios}`);
    t.log(measured?.join('\n'));
  });

test.serial('load simulation: it finds the faults of 0.11.0', async (t) => {
  for (const [name, missed] of [
    ['log-readers', /locks lost|elections/],
    ['earlier-rate', /lock cycles\/s/],
  ] as const) {
    const { failure } = await runLoadSeed(1, { scenarios: [name, 'servers=0.11.0', 'clients=0.11.0'] });
    t.regex(failure ?? 'no violation', missed, name);
  }
});
