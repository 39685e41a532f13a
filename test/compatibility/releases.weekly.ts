// All black-box tests of the releases before the previous one against today's build.

import test from 'ava';
import { RELEASES } from '#sim/release-list.ts';
import { testPythonSuite, testRelease } from './old-tests.ts';
import { SUITES } from './suites.ts';

for (const { commit } of RELEASES.slice(0, -1).reverse()) testRelease(test, commit, SUITES[commit]);

// The Python package began with 0.9.0.
const firstWithPython = RELEASES.findIndex(({ version }) => version === '0.9.0');
for (const { commit } of RELEASES.slice(firstWithPython, -1)) testPythonSuite(test, commit);
