import test from 'ava';
import { Events, Life } from '#sim/world/events.ts';

test('Events: run in time order, then in creation order, and never early', (t) => {
  const events = new Events(() => {});
  const seen: string[] = [];
  const note = (what: string) => () => seen.push(`${what}@${events.now}`);
  events.after(5, null, note('late'));
  events.after(1, null, note('first'));
  events.after(1, null, () => {
    note('second')();
    events.soon(null, note('soon'));
  });
  events.after(1, null, note('third'));
  while (events.step(4)) {}
  t.deepEqual(seen, ['first@1', 'second@1', 'third@1', 'soon@1']);
  while (events.step(10)) {}
  t.is(seen.at(-1), 'late@5');
});

test('Events: a paused process later runs what it missed, except cancelled timers; a dead process runs nothing', (t) => {
  const events = new Events(() => {});
  const life = new Life('one');
  const seen: string[] = [];
  events.after(1, life, () => {
    seen.push('a');
    timer.cancel();
  });
  const timer = events.after(2, life, () => seen.push('cancelled'));
  events.after(3, life, () => seen.push('b'));
  life.paused = true;
  while (events.step(10)) {}
  t.deepEqual(seen, []);
  events.resume(life);
  events.after(1, life, () => seen.push('c'));
  while (events.step(10)) {
    if (seen.includes('b')) life.dead = true;
  }
  t.deepEqual(seen, ['a', 'b']);
});
