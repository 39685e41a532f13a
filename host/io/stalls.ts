/** Reads from the servers' status for how long writes have stalled, and which disks may be the cause. */

import { STALL_LIMIT_MS } from '../../core/base/timeouts.ts';
import type { ClusterStatus } from '../../core/index.ts';

export interface Stall {
  /** For how long the leader has been unable to commit its entries. */
  readonly writesMs: number;
  /** The servers with a disk operation that counts as a stall, longest first. */
  readonly disks: readonly { readonly node: string; readonly ms: number }[];
}

export function stallOf({ leader, members, servers }: ClusterStatus): Stall {
  const metric = (node: string | null, metricName: string): number =>
    servers
      .find(({ status }) => status?.node === node)
      ?.status?.metrics.find(({ name }) => name === metricName)?.value ?? 0;
  const disks = members
    .map(({ id }) => ({ node: id, ms: metric(id, 'disk_stalled_ms') }))
    .filter(({ ms }) => ms > STALL_LIMIT_MS)
    .sort((a, b) => b.ms - a.ms);
  return { writesMs: leader === null ? 0 : metric(leader, 'write_stall_ms'), disks };
}

/** Such as "writes have stalled for 20 s; the disks of n2 and n3 have stalled". Null if nothing has stalled. */
export function describeStall({ writesMs, disks }: Stall): string | null {
  const nodes = disks.map(({ node }) => node).sort();
  const parts = [
    ...(writesMs > STALL_LIMIT_MS ? [`writes have stalled for ${Math.floor(writesMs / 1_000)} s`] : []),
    ...(nodes.length === 1 ? [`the disk of ${nodes[0]} has stalled`] : []),
    ...(nodes.length > 1
      ? [`the disks of ${nodes.slice(0, -1).join(', ')} and ${nodes.at(-1)} have stalled`]
      : []),
  ];
  return parts.length === 0 ? null : parts.join('; ');
}
