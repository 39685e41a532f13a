// The differential test with a healthy cluster. examples.system-weekly.ts has the other states.

import test from 'ava';
import { testExamples } from './example-tests.ts';

testExamples(test, 'healthy');
