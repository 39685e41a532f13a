// All black-box tests of the previous release against today's build.

import test from 'ava';
import { testPythonSuite, testSuite } from './old-tests.ts';

testSuite(test);
testPythonSuite(test);
