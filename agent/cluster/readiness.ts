/** Decides the response of `/readyz`. No IO. */

import type { NodeReport, NodeView } from '../api.ts';

/** A server that is behind the commit index by more than this has not caught up. */
const LAG_ENTRIES_MAX = 1_000;

/** Why the node of `report` is not ready, or null if it is. `nodes` is its agent's view of all nodes. */
export function whyNotReady(
  { node, leader }: Pick<NodeReport, 'node' | 'leader'>,
  nodes: readonly NodeView[],
): string | null {
  const lag = Math.max(...nodes.map(({ commitIndex }) => commitIndex)) - node.appliedIndex;
  if (node.role === 'unknown') return 'the server is not responding';
  if (leader === null) return 'no leader is known';
  if (lag > LAG_ENTRIES_MAX) return `${lag} entries behind`;
  if (node.role === 'learner') return 'the server is not a voter yet';
  // Kubernetes routes nothing to a pod that is not ready. If all disks stall, as on shared storage, the gateways must stay.
  return node.isDiskStalled && isHealthyWithout(node.id, nodes) ? 'the disk has stalled' : null;
}

/** Only a node's own agent knows its disk. */
function isHealthyWithout(own: string, nodes: readonly NodeView[]): boolean {
  const voters = nodes.filter(({ voter }) => voter);
  const healthy = voters.filter(({ id, agent, health }) => id !== own && agent !== null && health === 'ok');
  return healthy.length > voters.length / 2;
}
