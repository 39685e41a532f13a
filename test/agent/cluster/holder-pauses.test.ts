// How a request to pause a lock's holder reaches the lab.

import test from 'ava';
import type { ScenarioView } from '../../../agent/api.ts';
import { HolderPauses } from '../../../agent/cluster/holder-pauses.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const lab: ScenarioView = {
  name: 'lab',
  state: 'running',
  text: '',
  violations: 0,
  recoveredAfterMs: null,
  operations: { ok: 1, refused: 0, unknown: 0 },
  pausable: ['files'],
};

test('HolderPauses: the lab gets a request once, only while it is fresh, and only for a lock that it offers', async (t) => {
  const clock = new ManualClock();
  const pauses = new HolderPauses({ clock, secret: null, localScenario: () => lab, others: () => [] });
  t.is(pauses.take(), null);
  t.deepEqual(await pauses.request({ lock: 'files' }), { lock: 'files' });
  t.like(await t.throwsAsync(pauses.request({ lock: 'files' })), { status: 409, code: 'busy' });
  t.is(pauses.take(), 'files');
  t.is(pauses.take(), null);
  await pauses.request({ lock: 'files' });
  clock.advance(60_000);
  t.is(pauses.take(), null, 'the request expired');
  t.like(await t.throwsAsync(pauses.request({ lock: 'mine' })), { status: 404 });
  t.like(await t.throwsAsync(pauses.request({ lock: 7 })), { status: 400 });
  t.like(await t.throwsAsync(pauses.request(null)), { status: 400 });
});
