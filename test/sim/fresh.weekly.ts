// More seeds than fresh.soak.ts.

import test from 'ava';
import { isSearch } from '../support/scale.ts';
import { testFreshSeeds } from './fresh-seeds.ts';

testFreshSeeds(test, isSearch ? 50 : 10);
