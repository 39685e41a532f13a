// The retransmission timeout (RFC 6298).

import test from 'ava';
import { AssertionError } from '#core/base/assert.ts';
import { RESEND_CEILING_MS, RESEND_FLOOR_MS, RESEND_INITIAL_MS } from '#core/base/limits.ts';
import { RoundTripEstimate } from '#core/base/round-trip.ts';

test('RoundTripEstimate: the first sample R gives SRTT = R and RTO = R + 4 · R/2 (rule 2.2)', (t) => {
  const estimate = new RoundTripEstimate();
  t.is(estimate.timeoutMs, RESEND_INITIAL_MS);
  t.is(estimate.smoothedMs, null);
  estimate.sample(100);
  t.is(estimate.smoothedMs, 100);
  t.is(estimate.timeoutMs, 300);
});

test('RoundTripEstimate: later samples weigh 1/4 in the variation, then 1/8 in the mean (rule 2.3)', (t) => {
  const estimate = new RoundTripEstimate();
  estimate.sample(100);
  estimate.sample(180);
  // RTTVAR = 3/4 · 50 + 1/4 · |100 − 180| = 57.5; SRTT = 7/8 · 100 + 1/8 · 180 = 110.
  t.is(estimate.smoothedMs, 110);
  t.is(estimate.timeoutMs, 110 + 4 * 57.5);
});

test('RoundTripEstimate: keeps the timeout between floor and ceiling, and refuses a negative sample', (t) => {
  const quick = new RoundTripEstimate();
  for (let count = 0; count < 50; count++) quick.sample(0.1);
  t.is(quick.timeoutMs, RESEND_FLOOR_MS);
  const slow = new RoundTripEstimate();
  slow.sample(60_000);
  t.is(slow.timeoutMs, RESEND_CEILING_MS);
  t.throws(() => slow.sample(-1), { instanceOf: AssertionError });
});

test('RoundTripEstimate: a rough sample cannot raise the timeout above the initial one, and the next sample replaces it', (t) => {
  const estimate = new RoundTripEstimate();
  estimate.sample(500, true);
  t.deepEqual([estimate.smoothedMs, estimate.timeoutMs], [500, RESEND_INITIAL_MS]);
  estimate.sample(2);
  t.deepEqual([estimate.smoothedMs, estimate.timeoutMs], [2, RESEND_FLOOR_MS]);
  estimate.sample(500, true);
  t.is(estimate.smoothedMs, 2);
});
