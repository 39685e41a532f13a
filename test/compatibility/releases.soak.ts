// All black-box tests of every release against today's build.

import test from 'ava';
import { pytestPasses, testRelease } from './old-tests.ts';
import { type Release, SUITES } from './suites.ts';

for (const [release, files] of Object.entries(SUITES)) testRelease(test, release as Release, files);

for (const client of ['current', 'released'] as const) {
  test.serial(`c07638f2: pytest passes with the ${client} Python package`, (t) =>
    pytestPasses(t, 'c07638f2', client),
  );
}
