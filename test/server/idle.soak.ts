// Clients hold locks for a minute, with 120 renewals each. The tests run in turn, because a teardown blocks this
// process, which would keep the other test's clients from renewing.

import test from 'ava';
import { scale } from '../support/scale.ts';
import { idle, idleCluster } from './idle.ts';

test.serial('server: renewing locks for a minute writes nothing to its disk', async (t) => {
  t.timeout(600_000);
  await idle(t, { renewals: scale(120) });
});

test.serial('three servers: renewing locks for a minute writes nothing to any disk', async (t) => {
  t.timeout(600_000);
  await idleCluster(t, { renewals: scale(120) });
});
