// A sample of the load simulation. fresh.soak.ts runs more seeds.

import test from 'ava';
import { runLoadSeed } from '#sim/cli/run-seed.ts';

const GOALS = [
  ['ten times the lock clients that saturate a cluster cost no throughput, lock or leader', 'lock-clients'],
  ['ten times the appenders that saturate a cluster cost no throughput, lock or leader', 'appenders'],
  ['170 busy readers cost no throughput, lock or leader', 'readers'],
  ['120 lock clients that start in one instant cost no throughput, lock or leader', 'lock-burst'],
  ['lock clients cost no throughput, lock or leader beside earlier releases', 'lock-clients,mixed-releases'],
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

// Released clients retry as they always did, which costs some throughput.
test.serial('load simulation: busy readers cost no lock or leader beside earlier releases', async (t) => {
  const { measured } = await runLoadSeed(1, { scenarios: ['readers', 'mixed-releases'] });
  t.deepEqual(measured?.slice(-2), ['locks lost: 0', 'elections: 0']);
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
