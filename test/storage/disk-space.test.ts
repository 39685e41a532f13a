// The unit of the block counts of statfs.

import type { StatsFs } from 'node:fs';
import test from 'ava';
import { diskSpace } from '#core/storage/fs/disk-space.ts';

test('diskSpace: counts in frsize, and in bsize only if Node reports no frsize', (t) => {
  const counts = { bavail: 1, blocks: 2, bsize: 1_048_576 } as StatsFs;
  t.deepEqual(diskSpace({ ...counts, frsize: 4_096 }), { freeBytes: 4_096, totalBytes: 8_192 });
  t.deepEqual(diskSpace(counts), { freeBytes: 1_048_576, totalBytes: 2_097_152 });
});
