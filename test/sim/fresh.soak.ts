// Fresh seeds in each mode of the simulator. fresh.weekly.ts runs more.

import test from 'ava';
import { testFreshSeeds } from './fresh-seeds.ts';

testFreshSeeds(test, 3);
