// A server must not count its own pauses towards the timeouts of other servers.

import test from 'ava';
import { Prng } from '#core/base/prng.ts';
import { CLIENT_RETRY_MS_MAX } from '#core/base/timeouts.ts';
import { PauseAwareClock } from '#core/server/pause-aware-clock.ts';
import { ManualClock } from '../support/manual-clock.ts';

test('PauseAwareClock: advances with the clock, but not while the server is paused', (t) => {
  const clock = new ManualClock();
  const pauseAwareClock = new PauseAwareClock(clock);
  const before = pauseAwareClock.now();
  clock.advance(5_000);
  t.is(pauseAwareClock.now() - before, 5_000);
  clock.stop(60_000);
  clock.advance(300);
  t.true(pauseAwareClock.now() - before <= 5_600, `${pauseAwareClock.now() - before} ms`);
});

test('PauseAwareClock: never runs faster than the clock, however the process is paused', (t) => {
  const prng = new Prng(1);
  const clock = new ManualClock();
  const pauseAwareClock = new PauseAwareClock(clock);
  for (let step = 0; step < 2_000; step++) {
    const from = { real: clock.now(), counted: pauseAwareClock.now() };
    if (prng.chance(0.3)) clock.stop(prng.fraction() * 3_000);
    else clock.advance(prng.fraction() * 300);
    const counted = pauseAwareClock.now() - from.counted;
    t.true(counted >= 0 && counted <= clock.now() - from.real + 1e-6);
  }
});

test('PauseAwareClock: a timer does not count the time for which the server was paused', (t) => {
  const clock = new ManualClock();
  const pauseAwareClock = new PauseAwareClock(clock);
  let isOver = false;
  pauseAwareClock.after(1_000, () => {
    isOver = true;
  });
  pauseAwareClock.after(1_000, () => t.fail('it is cancelled')).cancel();
  clock.stop(60_000);
  clock.advance(700);
  t.false(isOver);
  clock.advance(400);
  t.true(isOver);
});

test('PauseAwareClock: records when the server resumed after a long pause, but ignores a short pause', (t) => {
  const clock = new ManualClock();
  const pauseAwareClock = new PauseAwareClock(clock);
  clock.stop(500);
  clock.advance(100);
  t.is(pauseAwareClock.resumedAt, Number.NEGATIVE_INFINITY);
  clock.stop(3_000);
  clock.advance(100);
  t.true(pauseAwareClock.now() - pauseAwareClock.resumedAt <= 100);
  t.true(CLIENT_RETRY_MS_MAX > 2_200, 'a client without a response may back off this long');
});
