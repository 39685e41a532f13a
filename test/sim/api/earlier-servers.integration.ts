// Today's client gathers and imports appends on the servers of the previous release, and the model explains every result.

import test from 'ava';
import { runApiSeed } from '#sim/cli/run-seed.ts';
import { Coverage } from './reach.ts';

test('api simulation: concurrent appends find no violation on earlier servers', async (t) => {
  const { observer, reached } = new Coverage();
  for (let seed = 1; seed <= 12; seed++) {
    const { failure } = await runApiSeed(seed, { observer, scenarios: ['mixed-releases'] });
    t.is(failure, null, `npm run sim -- --api --scenario mixed-releases --seed ${seed}`);
  }
  t.true(
    reached.has('operation batch') && reached.has('client.append lock') && reached.has('client.appendAll'),
  );
});
