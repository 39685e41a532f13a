// Ten times the seeds of fresh.soak.ts.

import test from 'ava';
import { testFreshSeeds } from './fresh-seeds.ts';

testFreshSeeds(test, '10m');
