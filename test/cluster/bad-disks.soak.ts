// One server's bad disk does not stop the cluster, and the server repairs itself where it can.

import test from 'ava';
import { recoversFromCorruption, survivesDiskFault } from './bad-disks.ts';

test.serial('three servers: a follower with a damaged log rejoins automatically with a new storage id', (t) =>
  recoversFromCorruption(t, 'follower'),
);
test.serial('three servers: a leader with a damaged log rejoins automatically with a new storage id', (t) =>
  recoversFromCorruption(t, 'leader'),
);

for (const role of ['leader', 'follower'] as const) {
  for (const diskFault of ['slow-disk', 'full-disk'] as const) {
    test.serial(
      `three servers: a ${role} with a ${diskFault} does not stop the cluster, and rejoins afterwards`,
      (t) => survivesDiskFault(t, role, diskFault),
    );
  }
}
