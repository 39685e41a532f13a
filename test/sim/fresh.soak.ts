// Fresh seeds within a time budget. fresh.weekly.ts runs ten times as long.

import test from 'ava';
import { testFreshSeeds } from './fresh-seeds.ts';

testFreshSeeds(test, '1m');
