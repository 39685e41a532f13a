// A tenth of test/server/kill-loop.soak.ts.

import test from 'ava';
import { scale } from '../support/scale.ts';
import { killLoop } from './kill-loop.ts';

test('server: kill -9 under load loses nothing that was acknowledged and duplicates nothing', async (t) => {
  await killLoop(t, { kills: scale(30), seed: 1 });
});
