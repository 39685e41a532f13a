// Mutation tests for the simulator: it must detect each mutation in sim/mutations/index.ts within that mutation's seed
// budget.

import test from 'ava';
import { MISTAKES } from '../../sim/mutations/index.ts';
import { search } from './mutations/search.ts';

for (const mistake of MISTAKES) {
  test(`mutation: ${mistake.title}`, async (t) => {
    const found = await search(mistake);
    t.truthy(found, `not found within ${mistake.within} seeds`);
    t.log(`seed ${found?.seed}, try ${found?.seeds}: ${found?.failure.slice(0, 200)}`);
  });
}
