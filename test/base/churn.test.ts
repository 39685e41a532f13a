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

test('ChurnMap: behaves like a Map while it grows to thousands of entries and shrinks again', (t) => {
  const prng = new Prng(2);
  const churn = new ChurnMap<number, number | null>();
  const plain = new Map<number, number | null>();
  const observe = (map: typeof churn | typeof plain, key: number) =>
    `${map.size} ${map.has(key)} ${map.get(key)}`;
  let mismatches = 0;
  for (const insertChance of [0.9, 0.5, 0, 0.9]) {
    for (let step = 0; step < 20_000; step++) {
      const key = prng.between(0, 4_000);
      const value = step % 3 === 0 ? null : step;
      if (prng.chance(insertChance)) for (const map of [churn, plain]) map.set(key, value);
      else if (churn.delete(key) !== plain.delete(key)) mismatches++;
      if (observe(churn, key) !== observe(plain, key)) mismatches++;
    }
    t.is(JSON.stringify([...churn]), JSON.stringify([...plain]));
    t.is([...churn.keys(), ...churn.values()].join(), [...plain.keys(), ...plain.values()].join());
  }
  t.is(mismatches, 0);
});

test('ChurnMap: insertions during an iteration of a large map make it visit no entry twice', (t) => {
  const items = new ChurnSet<number>();
  for (let item = 0; item < 2_000; item++) items.add(item);
  const visited: number[] = [];
  for (const item of items) {
    visited.push(item);
    if (item < 100) items.add(2_000 + item);
  }
  t.is(new Set(visited).size, visited.length);
  t.true(visited.length >= 2_000);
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
test('ChurnMap: an iteration of a large map may delete each current entry', (t) => {
  const items = new ChurnSet<number>();
  const all = Array.from({ length: 3_500 }, (_, item) => item);
  for (const item of all) items.add(item);
  const visited: number[] = [];
  for (const item of items) if (items.delete(item)) visited.push(item);
  t.is(visited.join(), all.join());
  t.is(items.size, 0);
});
