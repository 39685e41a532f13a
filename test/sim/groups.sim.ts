// Each episode of a group in the service simulation, alone and after the mixed faults.

import test from 'ava';
import { runServicesSeed } from '#sim/cli/run-seed.ts';
import { GROUP_EPISODE_NAMES } from '#sim/services/simulation.ts';

for (const [seed, name] of GROUP_EPISODE_NAMES.entries())
  test.serial(`a group keeps its promises in the episode ${name}`, async (t) => {
    for (const scenarios of [[name], ['mixed-faults', name]])
      t.like(await runServicesSeed(seed, { scenarios }), { failure: null, faults: { [name]: 1 } });
  });
