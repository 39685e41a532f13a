// A tenth of test/server/idle.soak.ts.

import test from 'ava';
import { scale } from '../support/scale.ts';
import { idle } from './idle.ts';

test('server: writes nothing to its disk while clients only keep sessions and renew locks', async (t) => {
  await idle(t, { renewals: scale(120) });
});
