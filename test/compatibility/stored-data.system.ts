// The stored data of two releases. stored-data.system-soak.ts has that of the others.

import test from 'ava';
import { CI_RELEASES, testStoredData } from './stored-tests.ts';

for (const version of CI_RELEASES) testStoredData(test, version);
