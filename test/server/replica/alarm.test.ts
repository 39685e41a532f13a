import test from 'ava';
import { Alarm } from '#core/server/replica/alarm.ts';
import { ManualClock } from '../../support/manual-clock.ts';

test('Alarm: fires at its deadline, and uses one timer however often the deadline moves', (t) => {
  const clock = new ManualClock(0);
  const firings: number[] = [];
  let dueAt = Number.POSITIVE_INFINITY;
  const alarm = new Alarm(clock, {
    dueAt: () => dueAt,
    fire: () => {
      firings.push(clock.now());
      dueAt = Number.POSITIVE_INFINITY;
    },
  });
  alarm.reschedule();
  t.is(clock.timers, 0, 'nothing is due');
  for (dueAt = 10; dueAt < 20; dueAt++) alarm.reschedule();
  t.is(clock.timers, 1);
  clock.advance(19);
  t.deepEqual(firings, []);
  clock.advance(1);
  t.deepEqual(firings, [20]);
  t.is(clock.timers, 0);

  dueAt = 100;
  alarm.reschedule();
  dueAt = 30;
  alarm.reschedule();
  clock.advance(10);
  t.deepEqual(firings, [20, 30], 'the deadline may move earlier');

  dueAt = 40;
  alarm.reschedule();
  alarm.cancel();
  clock.advance(100);
  t.deepEqual(firings, [20, 30]);
});
