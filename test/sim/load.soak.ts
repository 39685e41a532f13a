// A sample of the load simulation. fresh.soak.ts runs more seeds.

import test from 'ava';
import { runLoadSeed } from '#sim/cli/run-seed.ts';
import { PREVIOUS_RELEASE } from '#sim/release-list.ts';

const { version } = PREVIOUS_RELEASE;
const GOALS = [
  ['ten times the lock clients that saturate a cluster cost no throughput, lock or leader', 'lock-clients'],
  ['ten times the appenders that saturate a cluster cost no throughput, lock or leader', 'appenders'],
  ['170 busy readers cost no throughput, lock or leader', 'readers'],
  ['120 lock clients that start in one instant cost no throughput, lock or leader', 'lock-burst'],
  [
    'lock clients of the previous release cost no throughput, lock or leader',
    `lock-clients,clients=${version}`,
  ],
  [
    'busy readers cost servers of the previous release no throughput, lock or leader',
    `readers,servers=${version}`,
  ],
  ['a saturated cluster completes as many lock cycles as the previous release', 'earlier-rate'],
  ['log readers on a slow link cost no lock or leader', 'log-readers'],
  ['log readers and a backup on a slow link cost no lock or leader', 'backup'],
  ['log readers and a snapshot on a slow link cost no lock or leader', 'snapshot'],
  [
    'a snapshot on a slow link costs no lock or leader beside the previous release',
    'snapshot,mixed-releases',
  ],
  ['the leadership leaves two servers that freeze in turn', 'freezes'],
  [
    'the leadership leaves two servers that freeze in turn beside the previous release',
    'freezes,mixed-releases',
  ],
] as const;

for (const [title, scenarios] of GOALS)
  test.serial(`load simulation: ${title}`, async (t) => {
    const { failure, measured } = await runLoadSeed(1, { scenarios: scenarios.split(',') });
    t.is(failure, null, `npm run sim -- --load --seed 1 --scenario ${scenarios}`);
    t.log(measured?.join('\n'));
  });
