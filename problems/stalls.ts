/** Explains a command's timeout by the writes and disks that have stalled. No IO. */

import type { ClusterStatus } from '../core/index.ts';
import { cannotCommit, ownAilments } from './ailments.ts';
import { metricsOf } from './server-facts.ts';

/** Such as "writes have stalled for 20 s; the disks of n2 and n3 have stalled". Null if nothing has stalled. */
export function describeStall({ leader, members, servers }: ClusterStatus): string | null {
  const statuses = members.flatMap(
    ({ id }) => servers.find(({ status }) => status?.node === id)?.status ?? [],
  );
  const writes = statuses
    .filter((status) => status.node === leader && cannotCommit(status))
    .map(
      (status) =>
        `writes have stalled for ${Math.floor((metricsOf(status)('write_stall_ms') ?? 0) / 1_000)} s`,
    );
  const nodes = statuses
    .flatMap((status) => (ownAilments(status).includes('disk-busy') ? status.node : []))
    .sort();
  const parts = [
    ...writes,
    ...(nodes.length === 1 ? [`the disk of ${nodes[0]} has stalled`] : []),
    ...(nodes.length > 1
      ? [`the disks of ${nodes.slice(0, -1).join(', ')} and ${nodes.at(-1)} have stalled`]
      : []),
  ];
  return parts.length === 0 ? null : parts.join('; ');
}
