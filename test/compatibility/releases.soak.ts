// All black-box tests of the previous release against today's build. releases.weekly.ts has those of the earlier releases.

import test from 'ava';
import { PREVIOUS_RELEASE } from '#sim/release-list.ts';
import { testPythonSuite, testRelease } from './old-tests.ts';
import { SUITES } from './suites.ts';

testRelease(test, PREVIOUS_RELEASE.commit, SUITES[PREVIOUS_RELEASE.commit]);
testPythonSuite(test, PREVIOUS_RELEASE.commit);
