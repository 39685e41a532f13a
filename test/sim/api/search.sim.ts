// A valid history that uses up the tries of the checker's first three searches.

import test from 'ava';
import { runApiSeed } from '#sim/cli/run-seed.ts';

test('api simulation: the checker finds an order beside many leases that may have expired', async (t) => {
  t.is((await runApiSeed(2_370_886_734_293)).failure, null);
});
