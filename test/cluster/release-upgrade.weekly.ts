// Rolling upgrades from the releases between the oldest and the previous one.

import test from 'ava';
import { RELEASES } from '#sim/release-list.ts';
import { testUpgrade } from './upgrade-steps.ts';

for (const { commit } of RELEASES.slice(1, -1)) testUpgrade(test, commit);
