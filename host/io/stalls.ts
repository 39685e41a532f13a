/** Reads from the servers' status for how long writes have stalled, and which disks may be the cause. */

import { STALL_LIMIT_MS } from '../../core/base/timeouts.ts';
import type { ClusterStatus } from '../../core/index.ts';

export interface Stall {
  /** For how long the leader has been unable to commit its entries. */
  readonly writesMs: number;
  /** The servers with a disk operation that counts as a stall, longest first. */
  readonly disks: readonly { readonly node: string; readonly ms: number }[];
}

/** `measuredMs` is what an agent has measured, which also works with a leader of an earlier release. */
export function stallOf({ leader, members, servers }: ClusterStatus, measuredMs = 0): Stall {
  const metric = (node: string | null, metricName: string): number =>
    servers
      .find(({ status }) => status?.node === node)
      ?.status?.metrics.find(({ name }) => name === metricName)?.value ?? 0;
  const disks = members
    .map(({ id }) => ({ node: id, ms: metric(id, 'disk_stalled_ms') }))
    .filter(({ ms }) => ms > STALL_LIMIT_MS)
    .sort((a, b) => b.ms - a.ms);
  // Without either measurement: nothing has been committed since so many voters stalled or fell silent that no majority
  // is left.
  const outagesMs = members
    .filter(({ voter }) => voter)
    .map(({ id }) => Math.max(metric(id, 'disk_stalled_ms'), metric(leader, `peer_silent_ms.${id}`)))
    .sort((a, b) => b - a);
  const tolerance = Math.floor((outagesMs.length - 1) / 2);
  const hasPending = metric(leader, 'last_index') > metric(leader, 'commit_index');
  const blockedMs = hasPending ? (outagesMs[tolerance] ?? 0) : 0;
  const writesMs = leader === null ? 0 : Math.max(metric(leader, 'write_stall_ms'), measuredMs, blockedMs);
  return { writesMs, disks };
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
