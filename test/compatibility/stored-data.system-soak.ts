// The stored data of each release that stored-data.system.ts leaves out.

import test from 'ava';
import { RELEASES } from '#sim/release-list.ts';
import { CI_RELEASES, testStoredData } from './stored-tests.ts';

for (const { version } of RELEASES) if (!CI_RELEASES.includes(version)) testStoredData(test, version);
