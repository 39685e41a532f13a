// A tenth of test/soak/idle.soak.ts.

import test from 'ava';
import { idle } from '../support/idle.ts';
import { scale } from '../support/scale.ts';

test('server: writes nothing to its disk while clients only keep sessions and renew locks', async (t) => {
  await idle(t, { renewals: scale(120) });
});
