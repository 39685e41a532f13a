// The differential test for programs that no manual shows.

import test from 'ava';
import { CURRENT } from '../support/releases.ts';
import { comparePrograms } from './programs.ts';

test('programs of 0.11.0 have the same results with today’s build', async (t) => {
  t.deepEqual(
    (await comparePrograms(CURRENT)).filter(({ exit, changes }) => exit !== '0' || changes.length > 0),
    [],
  );
});
