// Stalled writes and disks, as a command's error names them.

import test from 'ava';
import { WriteStall } from '../../core/base/write-stall.ts';
import type { ClusterStatus } from '../../core/index.ts';
import { describeStall } from '../../problems/stalls.ts';

type Metrics = Readonly<Record<string, number>>;

/** Three voters, led by n1. */
function cluster(...metrics: Metrics[]): ClusterStatus {
  const members = ['n1', 'n2', 'n3'].map((id) => ({ id, address: id, voter: true, reachable: true }));
  const servers = members.map(({ id }, at) => ({
    address: id,
    status: {
      node: id,
      health: 'ok',
      metrics: Object.entries(metrics[at] ?? {}).map(([name, value]) => ({ name, value })),
    },
  }));
  return { leader: 'n1', members, servers } as unknown as ClusterStatus;
}

const PENDING = { last_index: 8, commit_index: 7 };
const disk = (ms: number): Metrics => ({ disk_stalled_ms: ms });

test('WriteStall: counts only while entries wait behind an unchanged commit index', (t) => {
  const stall = new WriteStall();
  const after = (lastIndex: number, commitIndex: number, now: number): number => {
    stall.observe(lastIndex, commitIndex, now);
    return stall.lengthMs(now);
  };
  t.deepEqual([after(7, 7, 0), after(7, 7, 60_000), after(8, 7, 61_000)], [0, 0, 0], 'idleness is no stall');
  t.is(after(9, 7, 77_000), 16_000);
  t.deepEqual([after(12, 8, 78_000), after(12, 8, 80_000)], [0, 2_000], 'each commit ends a stall');
  t.is(after(0, 8, 99_000), 0, 'so does the loss of the leadership');
});

test('describeStall: names the stalled writes and disks, and nothing in a busy, healthy cluster', (t) => {
  const told = (...metrics: Metrics[]) => describeStall(cluster(...metrics));
  t.is(told(PENDING, disk(20), disk(900)), null);
  t.is(told(PENDING, disk(30_000)), 'the disk of n2 has stalled');
  t.is(told({ ...PENDING, write_stall_ms: 4_200 }), 'writes have stalled for 4 s');
  t.is(
    told({ ...PENDING, write_stall_ms: 9_000 }, disk(9_000), disk(30_000)),
    'writes have stalled for 9 s; the disks of n2 and n3 have stalled',
  );
});
