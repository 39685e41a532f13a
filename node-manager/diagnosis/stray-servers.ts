/** Checks this machine's list of servers, which is no problem of the cluster. */

import type { ClusterStatus } from '../../core/index.ts';

/** The remedy for a listed server that has not responded. Null for a member or a former one, which has its own problem. */
export function remedyForStray(
  { members }: ClusterStatus,
  { address, status, other }: ClusterStatus['servers'][number],
): string | null {
  if (other?.relation === 'unknown')
    return 'list only the servers of one cluster, and stop one that has a member’s address';
  if (status !== null || other !== undefined || members.some((member) => member.address === address))
    return null;
  return 'check that its server is running, belongs to this cluster, and is reachable on its UDP port. If it has moved or was removed, correct this machine’s list of servers, for example with bramble join and a new invitation';
}
