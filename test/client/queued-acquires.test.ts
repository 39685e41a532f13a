import test from 'ava';
import { QueuedAcquires } from '#core/client/request/queued-acquires.ts';
import { ManualClock } from '../support/manual-clock.ts';

test('QueuedAcquires: waiters with the same interval retransmit together, and none waits longer than its interval', (t) => {
  const clock = new ManualClock();
  const queued = new QueuedAcquires();
  const requested: string[] = [];
  const wait = (name: string, everyMs: number) =>
    queued.wait(clock, everyMs, () => void requested.push(`${name} at ${clock.now()}`));
  const since = clock.now();
  wait('a', 500);
  clock.advance(300);
  wait('b', 500);
  wait('slow', 2_000);
  clock.advance(200);
  t.deepEqual(requested, [`a at ${since + 500}`, `b at ${since + 500}`]);
  clock.advance(1_800);
  t.deepEqual(requested.slice(2), [`slow at ${since + 2_300}`]);
});

test('QueuedAcquires: a cancelled waiter does not retransmit, and cancelling the last waiter stops the timer', (t) => {
  const clock = new ManualClock();
  const queued = new QueuedAcquires();
  let requested = 0;
  const [first, second] = [1, 2].map(() => queued.wait(clock, 500, () => void requested++));
  first?.cancel();
  clock.advance(499);
  second?.cancel();
  queued.wait(clock, 500, () => void requested++);
  clock.advance(499);
  t.is(requested, 0);
  clock.advance(1);
  t.is(requested, 1);
});
