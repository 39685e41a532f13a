// All black-box tests of every release against today's build.

import test from 'ava';
import type { ReleaseCommit } from '#sim/release-list.ts';
import { pytestPasses, testRelease } from './old-tests.ts';
import { SUITES } from './suites.ts';

for (const [release, files] of Object.entries(SUITES)) testRelease(test, release as ReleaseCommit, files);

for (const release of ['c07638f2', 'ba92ad20'] as const) {
  for (const client of ['current', 'released'] as const)
    test.serial(`${release}: pytest passes with the ${client} Python package`, (t) =>
      pytestPasses(t, release, client),
    );
}
