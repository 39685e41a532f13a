// One seed of each episode of the service simulation. fresh.soak.ts runs many more, and groups.sim.ts those of groups.

import test from 'ava';
import { runServicesSeed } from '#sim/cli/run-seed.ts';
import { EPISODE_NAMES, GROUP_EPISODE_NAMES } from '#sim/services/simulation.ts';

const names = EPISODE_NAMES.filter((name) => !GROUP_EPISODE_NAMES.includes(name));

for (const [seed, name] of [...names, 'group-move', 'group-move-refused', 'group-dead-board'].entries())
  test.serial(`a service keeps its promises in the episode ${name}`, async (t) => {
    t.like(await runServicesSeed(seed, { scenarios: [name] }), { failure: null, faults: { [name]: 1 } });
  });

test.serial('a seed replays its run', async (t) => {
  t.deepEqual(await runServicesSeed(1), await runServicesSeed(1));
});

test.serial('a stop ends the backoff although the holder fails just after the request', async (t) => {
  const result = await runServicesSeed(1_759_741_665_253, {
    scenarios: ['stop-of-failing-service', 'mixed-faults'],
  });
  t.like(result, { failure: null, faults: { 'stop-of-failing-service': 1 } });
});

test.serial('status shows a stop beside the newer files that a rebooted node reports', async (t) => {
  const result = await runServicesSeed(2_169_132_519_168, { scenarios: ['mixed-faults', 'stop-edit-start'] });
  t.like(result, { failure: null, faults: { 'stop-edit-start': 1 } });
});

test.serial('a service that serves only between two polls makes `ok` true', async (t) => {
  const result = await runServicesSeed(20_270_105_266, { scenarios: ['mixed-faults', 'dead-waiters'] });
  t.like(result, { failure: null, faults: { 'dead-waiters': 1 } });
});

test.serial('a rescuing node keeps the service although the returning nodes back off first', async (t) => {
  const result = await runServicesSeed(20_270_106_185, { scenarios: ['mixed-faults', 'late-claim'] });
  t.like(result, { failure: null, faults: { 'late-claim': 1 } });
});
