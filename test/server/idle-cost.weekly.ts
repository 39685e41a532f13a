import test from 'ava';
import { testIdleCost } from './idle-cost.ts';

testIdleCost(test, Number.POSITIVE_INFINITY);
