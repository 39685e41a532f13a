// The checker handles a large history, and reports unknown within its time and memory limits if it is too hard.

import test from 'ava';
import { checkHistory } from '#checker/index.ts';
import { scale } from '../support/scale.ts';
import { historyOf, line } from './history-kit.ts';
import { crowdedHistory, largeHistory } from './large-histories.ts';

test('checkHistory: checks a large history', (t) => {
  const history = largeHistory(scale(100_000));
  const startedAt = performance.now();
  const { verdict, operations } = checkHistory(history);
  t.log(`${operations} operations in ${Math.round(performance.now() - startedAt)} ms`);
  t.is(verdict, 'linearizable');
});

test('checkHistory: finds the one wrong result in a large history', (t) => {
  const { operations } = largeHistory(scale(100_000));
  const lines = operations.map(({ source }) => source);
  const gets = operations.filter(({ action }) => action.type === 'get' && action.value !== null);
  const late = gets[Math.floor(gets.length * 0.9)];
  const wrong = lines.map((each) => (each === late?.source ? { ...each, result: 'nobody’s' } : each));
  const { verdict, finding } = checkHistory(historyOf(wrong));
  t.is(verdict, 'not-linearizable');
  t.deepEqual(
    finding?.operations.map(({ source }) => source),
    [{ ...late?.source, result: 'nobody’s' }],
  );
});

// The search grows much faster than such a history, so these are small enough to need no timeout.
test('checkHistory: decides a crowded history', (t) => {
  t.is(checkHistory(crowdedHistory(2_000)).verdict, 'linearizable');
});

test('checkHistory: finds a stale read after a crowded history', (t) => {
  const lines = crowdedHistory(200).operations.map(({ source }) => source);
  const endMs = 1e9;
  const stale = [
    line(9_998, ['put', 'r0', 'old'], [endMs, endMs + 1]),
    line(9_998, ['put', 'r0', 'new'], [endMs + 2, endMs + 3]),
    line(9_999, ['get', 'r0', null], [endMs + 4, endMs + 5], { result: 'old' }),
  ];
  t.is(checkHistory(historyOf([...lines, ...stale])).verdict, 'not-linearizable');
});

test('checkHistory: reports unknown when the search exceeds its state limit', (t) => {
  const { verdict, why, finding } = checkHistory(crowdedHistory(2_000), { statesMax: 500 });
  t.is(verdict, 'unknown');
  t.regex(why.join(), /memory/);
  t.is(finding, null);
});

test('checkHistory: reports unknown on a timeout', (t) => {
  let nowMs = 0;
  const { verdict, why, partition } = checkHistory(crowdedHistory(2_000), {
    clock: { now: () => nowMs++ },
    timeoutMs: 20,
  });
  t.is(verdict, 'unknown');
  t.regex(why.join(), /timed out/);
  t.is(partition, 'register r0');
});

test('checkHistory: a violation decides the verdict even if another partition is inconclusive', (t) => {
  const hard = crowdedHistory(2_000).operations.map(({ source }) => source);
  const wrong = line(9_999, ['get', 'other', null], [1, 2], { result: 'x' });
  t.is(checkHistory(historyOf([...hard, wrong]), { statesMax: 500 }).verdict, 'not-linearizable');
});

test('checkHistory: treats writes with unknown outcome as interchangeable if their values are never read', (t) => {
  const unknown = Array.from({ length: 1_100 }, (_, at) =>
    line(10 + at, ['put', 'x', `unseen ${at}`], [0, null]),
  );
  const history = historyOf([
    ...unknown,
    line(1, ['put', 'x', 'a'], [1, 2]),
    line(2, ['cas', 'x', { expect: 'a', value: 'b' }], [3, null]),
    line(3, ['cas', 'x', { expect: 'a', value: 'c' }], [4, 5], { code: 6 }),
    line(1, ['get', 'x', null], [6, 7], { result: 'b' }),
  ]);
  t.is(checkHistory(history, { statesMax: 500 }).verdict, 'linearizable');
});
