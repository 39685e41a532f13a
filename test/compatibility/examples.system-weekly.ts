// The differential test without a cluster and with saved settings, and the proof that it finds known breaks.

import test from 'ava';
import { testExamples, testKnownBreaks } from './example-tests.ts';

testExamples(test, 'unreachable');
testExamples(test, 'saved');
testKnownBreaks(test);
