// Rolling upgrades from the oldest and the previous release. release-upgrade.weekly.ts has those in between.

import test from 'ava';
import { PREVIOUS_RELEASE, RELEASES } from '#sim/release-list.ts';
import { testUpgrade } from './upgrade-steps.ts';

for (const { commit } of [RELEASES[0], PREVIOUS_RELEASE]) testUpgrade(test, commit);
