// test/server/idle-cost.weekly.ts fills each table to its limit.

import test from 'ava';
import { testIdleCost } from './idle-cost.ts';

testIdleCost(test, 1_000);
