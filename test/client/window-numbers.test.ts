// The window of numbered requests.

import test from 'ava';
import { AssertionError } from '#core/base/assert.ts';
import { SESSION_WINDOW } from '#core/base/limits.ts';
import { SequenceWindow } from '#core/client/session/window-numbers.ts';

test('SequenceWindow: 32 requests may be open, counted from the oldest open one', (t) => {
  const window = new SequenceWindow();
  for (let count = 0; count < SESSION_WINDOW; count++) t.is(window.begin(), count + 1);
  t.is(window.room, 0);
  t.throws(() => window.begin(), { instanceOf: AssertionError });
  window.finish(2);
  t.is(window.room, 0);
  t.is(window.answeredBelow, 1);
  window.finish(1);
  t.is(window.answeredBelow, 3);
  t.is(window.room, 2);
  t.is(window.begin(), 33);
});

test('SequenceWindow: answeredBelow advances only to the oldest open request, even if later ones finish first', (t) => {
  const window = new SequenceWindow();
  t.is(window.answeredBelow, 1);
  const [first, second, third] = [window.begin(), window.begin(), window.begin()];
  window.finish(third);
  t.is(window.answeredBelow, first);
  window.finish(first);
  t.is(window.answeredBelow, second);
  window.finish(second);
  t.is(window.answeredBelow, 4);
  t.is(window.openCount, 0);
  t.throws(() => window.finish(second), { instanceOf: AssertionError });
});
