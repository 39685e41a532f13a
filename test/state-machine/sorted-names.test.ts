import test from 'ava';
import { Prng } from '#core/base/prng.ts';
import { SortedNames } from '#core/state-machine/sorted-names.ts';
import { scale } from '../support/scale.ts';

test('SortedNames: an empty set returns nothing from any starting point', (t) => {
  const names = new SortedNames();
  t.deepEqual([...names.list(), ...names.from('a'), ...names.after('a')], []);
  t.throws(() => names.remove('a'), { message: /missing name/ });
});

test('SortedNames.add: adding a name twice fails an assertion', (t) => {
  const names = new SortedNames();
  names.add('a');
  t.throws(() => names.add('a'), { message: /added twice/ });
});

test('SortedNames: agrees with a sorted array after any additions and removals', (t) => {
  const rng = new Prng(1);
  const names = new SortedNames();
  const model = new Set<string>();
  const name = () => `${rng.pick(['a', 'b', 'B', ''])}${rng.between(0, 3_000)}`;
  for (let round = 0; round < scale(200_000); round++) {
    const one = name();
    // The set alternates between phases of growth and shrinkage.
    if (rng.chance(round % 10_000 < 6_000 ? 0.9 : 0.2)) {
      if (!model.has(one)) names.add(one);
      model.add(one);
    } else if (model.delete(one)) names.remove(one);
    if (round % 997 !== 0) continue;
    const sorted = [...model].sort();
    const low = name();
    t.deepEqual(names.list(), sorted);
    t.deepEqual(
      [...names.from(low)],
      sorted.filter((item) => item >= low),
    );
    t.deepEqual(
      [...names.after(low)],
      sorted.filter((item) => item > low),
    );
  }
});
