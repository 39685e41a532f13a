// A ChurnMap must behave like a Map, however often it replaces the Map inside it.

import test from 'ava';
import { ChurnMap, ChurnSet } from '#core/base/churn.ts';
import { Prng } from '#core/base/prng.ts';

test('ChurnMap: holds the same entries as a Map, in the same order, after many insertions and deletions', (t) => {
  const prng = new Prng(1);
  const passing = new ChurnMap<number, string>();
  const plain = new Map<number, string>();
  for (let step = 0; step < 20_000; step++) {
    const key = prng.between(0, 100);
    if (prng.chance(0.5)) {
      passing.set(key, `${step}`);
      plain.set(key, `${step}`);
    } else t.is(passing.delete(key), plain.delete(key));
    if (step % 500 === 0) t.deepEqual([...passing], [...plain]);
  }
  t.deepEqual([...passing.keys()], [...plain.keys()]);
  t.is(passing.size, plain.size);
});

test('ChurnMap: a loop that deletes each item as it goes visits every item once', (t) => {
  const items = new ChurnSet<number>();
  for (let item = 0; item < 2_000; item++) items.add(item);
  const visited: number[] = [];
  for (const item of items) {
    visited.push(item);
    items.delete(item);
  }
  t.is(items.size, 0);
  t.deepEqual(
    visited,
    Array.from({ length: 2_000 }, (_, item) => item),
  );
});
