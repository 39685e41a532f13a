import test from 'ava';
import { QueuedTogether } from '#core/client/lock/queued-acquires.ts';
import { ManualClock } from '../support/manual-clock.ts';

test('QueuedTogether: waiters with the same interval ask together, and none waits longer than its interval', (t) => {
  const clock = new ManualClock();
  const queued = new QueuedTogether();
  const asked: string[] = [];
  const wait = (name: string, everyMs: number) =>
    queued.wait(clock, everyMs, () => void asked.push(`${name} at ${clock.now()}`));
  const since = clock.now();
  wait('a', 500);
  clock.advance(300);
  wait('b', 500);
  wait('slow', 2_000);
  clock.advance(200);
  t.deepEqual(asked, [`a at ${since + 500}`, `b at ${since + 500}`]);
  clock.advance(1_800);
  t.deepEqual(asked.slice(2), [`slow at ${since + 2_300}`]);
});

test('QueuedTogether: a cancelled waiter does not ask, and cancelling the last waiter stops the timer', (t) => {
  const clock = new ManualClock();
  const queued = new QueuedTogether();
  let asked = 0;
  const [first, second] = [1, 2].map(() => queued.wait(clock, 500, () => void asked++));
  first?.cancel();
  clock.advance(499);
  second?.cancel();
  queued.wait(clock, 500, () => void asked++);
  clock.advance(499);
  t.is(asked, 0);
  clock.advance(1);
  t.is(asked, 1);
});
