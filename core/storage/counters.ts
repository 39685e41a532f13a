/** The initial values of the storage counters. */

import type { StorageCounters } from './interface.ts';
import { SYNC_BUCKETS_MS } from './wal/segments.ts';

export function freshCounters(): StorageCounters {
  return {
    bytesWritten: 0,
    writes: 0,
    syncs: 0,
    snapshots: 0,
    noSpace: 0,
    syncBuckets: SYNC_BUCKETS_MS.map(() => 0),
    syncMsMax: 0,
    syncMsSum: 0,
    snapshotBytes: 0,
  };
}
