// The differential test without a cluster and with saved settings.

import test from 'ava';
import { testExamples } from './example-tests.ts';

testExamples(test, 'unreachable');
testExamples(test, 'saved');
