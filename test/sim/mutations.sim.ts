// The simulator is only to be trusted because it finds mistakes: each of sim/mutations/index.ts is planted by itself, and
// must be found within its number of seeds.

import test from 'ava';
import { MISTAKES } from '../../sim/mutations/index.ts';
import { search } from './mutations/search.ts';

for (const mistake of MISTAKES) {
  test(`planted: ${mistake.title}`, async (t) => {
    const found = await search(mistake);
    t.truthy(found, `not found within ${mistake.within} seeds`);
    t.log(`seed ${found?.seed}, try ${found?.seeds}: ${found?.failure.slice(0, 200)}`);
  });
}
