// One server's bad disk does not stop the cluster, and the server repairs itself where it can.

import test from 'ava';
import { comesBackFromDamage, goesOnWithout } from './bad-disks.ts';

test.serial('three servers: a follower with a damaged log rejoins by itself as a new disk', (t) =>
  comesBackFromDamage(t, 'follower'),
);
test.serial('three servers: a leader with a damaged log rejoins by itself as a new disk', (t) =>
  comesBackFromDamage(t, 'leader'),
);

for (const whose of ['leader', 'follower'] as const) {
  for (const trouble of ['slow-disk', 'full-disk'] as const) {
    test.serial(
      `three servers: a ${whose} with a ${trouble} does not stop the cluster, and rejoins afterwards`,
      (t) => goesOnWithout(t, whose, trouble),
    );
  }
}
