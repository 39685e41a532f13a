/** Decides the response of `/readyz`. No IO. */

import { standingAilments } from '../../problems/ailments.ts';
import type { NodeReport, NodeView } from '../api.ts';
import { isHealthy } from './view.ts';

/** Why the node of `report` is not ready, or null if it is. `nodes` is its agent's view of all nodes. */
export function whyNotReady(
  { node, leader }: Pick<NodeReport, 'node' | 'leader'>,
  nodes: readonly NodeView[],
): string | null {
  if (node.role === 'unknown') return 'the server is not responding';
  const lagEntries = Math.max(...nodes.map(({ commitIndex }) => commitIndex)) - node.appliedIndex;
  // A server that is cut off soon knows no leader.
  const standing = {
    hasLeader: leader !== null,
    isCutOff: false,
    lagEntries,
    isLearner: node.role === 'learner',
  };
  const [ailment] = standingAilments(standing);
  if (ailment === 'no-leader') return 'no leader is known';
  if (ailment === 'behind') return `${lagEntries} entries behind`;
  if (ailment === 'learner') return 'the server is not a voter yet';
  // Kubernetes routes nothing to a pod that is not ready. If all disks stall, as on shared storage, the gateways must stay.
  return node.isDiskStalled && isHealthyWithout(node.id, nodes) ? 'the disk has stalled' : null;
}

/** Only a node's own agent knows its disk. */
function isHealthyWithout(own: string, nodes: readonly NodeView[]): boolean {
  const voters = nodes.filter(({ voter }) => voter);
  const healthy = voters.filter((node) => node.id !== own && node.agent !== null && isHealthy(node));
  return healthy.length > voters.length / 2;
}
