// Today's `elect` and `vip` keep the recorded signals, exit codes and output.

import test from 'ava';
import { testHolders } from './holders/run.ts';

testHolders(test);
