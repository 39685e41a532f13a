// The table of signals, exit codes and output is what 0.12.0 really does.

import test from 'ava';
import { testHolders } from '../compatibility/holders/run.ts';

testHolders(test, 'b2578a75');
