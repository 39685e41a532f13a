// An installation of the previous release, its upgrade and its rollback, with the playbooks.

import test from 'ava';
import { PREVIOUS_RELEASE } from '#sim/release-list.ts';
import { testPlaybookUpgrade } from './ansible-upgrade.ts';

testPlaybookUpgrade(test, PREVIOUS_RELEASE.commit);
