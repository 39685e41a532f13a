// Mutation tests for the simulator: it must detect each mutation in sim/mutations/index.ts within that mutation's seed
// budget.

import test from 'ava';
import { MUTATIONS } from '../../sim/mutations/index.ts';
import { CONTROL } from '../../sim/mutations/liveness.ts';
import { search } from './mutations/search.ts';

for (const mutation of MUTATIONS) {
  test(`mutation: ${mutation.title}`, async (t) => {
    const found = await search(mutation);
    t.truthy(found, `not found within ${mutation.within} seeds`);
    t.log(`seed ${found?.seed}, try ${found?.seeds}: ${found?.failure.slice(0, 200)}`);
  });
}

test(`progress does not depend on measurements: ${CONTROL.title}`, async (t) => {
  t.is(await search(CONTROL), null);
});
