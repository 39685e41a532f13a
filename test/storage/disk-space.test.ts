// The unit of the block counts of statfs.

import type { StatsFs } from 'node:fs';
import test from 'ava';
import { diskSpace } from '#core/storage/fs/disk-space.ts';

test('diskSpace: counts in frsize, and not in bsize', (t) => {
  const counts = { bavail: 1, blocks: 2, bsize: 1_048_576, frsize: 4_096 } as StatsFs;
  t.deepEqual(diskSpace(counts), { freeBytes: 4_096, totalBytes: 8_192 });
});
