// How the benchmark loads and observes the systems: its records, its warm-up, and a round's slowest sync.

import { gzipSync } from 'node:zlib';
import test from 'ava';
import { nextRecord } from '../../bench/payloads.ts';
import { brambleSyncs, etcdSyncs, slowestSyncMs } from '../../bench/syncs.ts';
import { warmUp } from '../../bench/warm-up.ts';

test('nextRecord: consecutive records cannot be compressed, even together', (t) => {
  const records = Buffer.concat(Array.from({ length: 100 }, () => nextRecord(100)));
  t.true(gzipSync(records).length > records.length);
});

test('warmUp: continues while the rate rises, even after a dip, and has a limit', async (t) => {
  const intervals = (rates: number[]): Promise<number> => warmUp(async () => rates.shift() ?? 0);
  t.is(await intervals([100, 102, 98, 104, 500]), 4);
  t.is(await intervals([50, 70, 60, 65, 90, 92, 88, 91, 500]), 8);
  t.is(await intervals(Array.from({ length: 50 }, (_, at) => 2 ** at)), 20);
});

test('slowestSyncMs: is the bound of the highest bucket that grew on any server', (t) => {
  const server = (fast: number, slow: number, stalled: number, sumMs: number) =>
    brambleSyncs([
      { name: 'fsync_ms.le.0.3', value: fast },
      { name: 'fsync_ms.le.100', value: fast + slow },
      { name: 'fsync_ms.count', value: fast + slow + stalled },
      { name: 'fsync_ms.sum', value: sumMs },
    ]);
  const before = [server(5, 1, 1, 400), server(5, 0, 0, 1)];
  t.is(slowestSyncMs(before, before), null);
  t.is(slowestSyncMs(before, [server(50, 1, 1, 410), server(50, 0, 0, 10)]), 0.3);
  t.is(slowestSyncMs(before, [server(50, 1, 1, 410), server(50, 3, 0, 200)]), 100);
  t.is(slowestSyncMs(before, [server(5, 1, 2, 900), server(5, 0, 0, 1)]), 500, 'beyond the last bound');
});

test('etcdSyncs: reads the histogram of the write-ahead log in milliseconds', (t) => {
  const page = `etcd_disk_backend_commit_duration_seconds_bucket{le="0.001"} 9
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.002"} 3
etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"} 4
etcd_disk_wal_fsync_duration_seconds_sum 0.5
`;
  t.deepEqual(etcdSyncs(page), {
    buckets: [
      [2, 3],
      [Number.POSITIVE_INFINITY, 4],
    ],
    sumMs: 500,
  });
});
