// Each server's role as the pages show it, and what a view knows of the locks.

import type { ClusterView, FaultView, NodeView } from '../../../agent/api.ts';

/** The role in a server's last response is not shown once that is this old. */
const LOST_AFTER_MS = 3_500;

export function isLost(node: NodeView, elapsedMs = 0): boolean {
  return node.heardMsAgo === null || node.heardMsAgo + elapsedMs > LOST_AFTER_MS;
}

/** The pause or kill fault on a server, if any. Such a server is unresponsive immediately. */
const stoppingFault = ({ faults }: ClusterView, id: string): FaultView | undefined =>
  faults.find(({ node, kind }) => node === id && (kind === 'pause' || kind === 'kill'));

/**
 * The leader that the other servers follow, or null if the view shows that it no longer leads. Followers detect a
 * failed leader only after a timeout. A new leader's own report may arrive after its followers' reports.
 */
export function effectiveLeader(view: ClusterView): string | null {
  const leader = view.nodes.find(({ id }) => id === view.leader);
  if (leader === undefined) return view.leader;
  const deniesLeadership = leader.role === 'follower' || leader.role === 'candidate';
  return deniesLeadership || stoppingFault(view, leader.id) !== undefined ? null : leader.id;
}

export type ServerState = NodeView['role'] | 'down' | 'paused';

export const isStopped = (state: ServerState): boolean => state === 'down' || state === 'paused';

/**
 * The one term that all pages use for a server. It is `down` whether it was killed or is unresponsive for an unknown
 * reason, and `unknown` only if it runs but its agent does not report its role.
 */
export function serverState(view: ClusterView, node: NodeView, elapsedMs = 0): ServerState {
  const fault = stoppingFault(view, node.id);
  if (fault?.kind === 'pause') return 'paused';
  const isDown = view.problems?.some(({ code, place }) => code === 'node-down' && place.node === node.id);
  if (fault !== undefined || isDown || isLost(node, elapsedMs)) return 'down';
  return node.id === effectiveLeader(view) ? 'leader' : node.role;
}

/**
 * Whether the view contains lock data. Only the leader's agent reports locks. If that agent is unresponsive, the
 * leader's role is unknown.
 */
export function hasLockData({ leader, nodes }: ClusterView): boolean {
  return nodes.some(({ id, agent, role }) => id === leader && agent !== null && role !== 'unknown');
}

/** The message for an empty lock list. */
export function emptyLocksMessage(view: ClusterView): string {
  if (effectiveLeader(view) === null) return 'There is no leader, so the lock holders are unknown.';
  return hasLockData(view)
    ? 'No lock is held.'
    : `Only the agent of ${view.leader} reports lock holders, and it is unreachable.`;
}
