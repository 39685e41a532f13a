// The playbooks upgrade the oldest release. The tests in cluster/ cover the data of the releases in between.

import test from 'ava';
import { RELEASES } from '#sim/release-list.ts';
import { testPlaybookUpgrade } from './ansible-upgrade.ts';

testPlaybookUpgrade(test, RELEASES[0].commit);
