// How a request to pause a lock's holder reaches the lab.

import test from 'ava';
import { HOLDER_WAIT_MS, type ScenarioView } from '../../../agent/api.ts';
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

function setUp() {
  const clock = new ManualClock();
  const state = { scenario: lab, hasLeader: true };
  const pauses = new HolderPauses({
    clock,
    secret: null,
    hasLeader: () => state.hasLeader,
    localScenario: () => state.scenario,
    others: () => [],
  });
  return { clock, state, pauses };
}

test('HolderPauses: the lab gets a request once, which succeeds when the lab reports the pause', async (t) => {
  const { state, pauses } = setUp();
  t.is(pauses.onReport(), null);
  const request = pauses.request({ lock: 'files' });
  t.like(await t.throwsAsync(pauses.request({ lock: 'files' })), { status: 409, code: 'busy' });
  t.is(pauses.onReport(), 'files');
  t.is(pauses.onReport(), null);
  state.scenario = { ...lab, paused: { lock: 'files', token: 7, client: 'lab client 7' } };
  pauses.onReport();
  t.deepEqual(await request, { lock: 'files' });
});

test('HolderPauses: a request fails without a leader, without a pause, and for a lock that the lab does not offer', async (t) => {
  const { clock, state, pauses } = setUp();
  for (const isDelivered of [true, false]) {
    const request = pauses.request({ lock: 'files' });
    if (isDelivered) pauses.onReport();
    clock.advance(60_000);
    t.like(await t.throwsAsync(request), { status: 409, code: 'not-paused' });
    t.is(pauses.onReport(), null, 'the request expired');
  }
  t.like(await t.throwsAsync(pauses.request({ lock: 'mine' })), { status: 404 });
  t.like(await t.throwsAsync(pauses.request({ lock: 7 })), { status: 400 });
  t.like(await t.throwsAsync(pauses.request(null)), { status: 400 });
  state.hasLeader = false;
  t.like(await t.throwsAsync(pauses.request({ lock: 'files' })), { status: 409, code: 'no-leader' });
});

test('HolderPauses: a request that the lab fetches late does not fail while the lab’s client may still get the lock', async (t) => {
  const { clock, state, pauses } = setUp();
  const request = pauses.request({ lock: 'files' });
  clock.advance(14_000);
  t.is(pauses.onReport(), 'files');
  clock.advance(HOLDER_WAIT_MS);
  state.scenario = { ...lab, paused: { lock: 'files', token: 7, client: 'lab client 7' } };
  pauses.onReport();
  t.deepEqual(await request, { lock: 'files' });
});
