// Summarizes the cluster's health as a headline and a detail line.

import type { ClusterView, FaultView, NodeView } from '../../../agent/api.ts';
import { requestedFaults } from '../../../agent/faults/as-requested.ts';
import { affectsLink, describeEffect } from '../faults/fault-kinds.ts';
import { formatCoarseDuration, formatCount, pluralize, truncate } from '../format.ts';

export interface Summary {
  readonly tone: 'good' | 'warning' | 'bad';
  readonly headline: string;
  readonly details: string;
}

/** A server that has not responded for this long is shown as down. */
const LOST_AFTER_MS = 3_500;

/** The health that an agent reports from its first unanswered poll. */
const NOT_RESPONDING = 'not responding';
const UNREACHABLE = 'unreachable';

export function isLost(node: NodeView, elapsedMs = 0): boolean {
  return node.heardMsAgo === null || node.heardMsAgo + elapsedMs > LOST_AFTER_MS;
}

/** Describes a server's health problem, or returns null. `elapsedMs`: time since the view arrived. */
export function healthProblem(view: ClusterView, node: NodeView, elapsedMs = 0): string | null {
  if (node.heardMsAgo === null) return 'never seen';
  if (isLost(node, elapsedMs) || node.health === NOT_RESPONDING)
    return `last seen ${formatCoarseDuration(node.heardMsAgo + elapsedMs)} ago`;
  const leader = view.nodes.find(({ id, role }) => id === view.leader && role === 'leader');
  if (view.links.some(({ from, to, reachable }) => from === leader?.id && to === node.id && !reachable))
    return UNREACHABLE;
  // "n1 is leader, n2: no leader" would read as a contradiction.
  if (node.health === 'no leader') return 'cannot reach a leader';
  return node.health === 'ok' ? null : node.health;
}

/** Describes a cluster whose servers all respond and report no problem. Their services may still be unhealthy. */
function describeAllUp({ nodes, faults }: ClusterView): string {
  const up = nodes.length === 1 ? 'the only server is up' : `all ${nodes.length} servers are up`;
  return faults.length === 0
    ? up
    : `${up} · ${pluralize(requestedFaults({ faults }).length, 'active fault')}`;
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
  if (fault !== undefined || isLost(node, elapsedMs) || node.health === NOT_RESPONDING) return 'down';
  return node.id === effectiveLeader(view) ? 'leader' : node.role;
}

/** The largest number of servers that any one server can reach, including itself. */
function largestReachableGroup(nodes: readonly NodeView[], faults: readonly FaultView[]): number {
  const cuts = faults.filter(({ kind }) => kind === 'partition');
  const canReach = (a: string, b: string): boolean =>
    a === b || !cuts.some((cut) => affectsLink(cut, a, b) || affectsLink(cut, b, a));
  return Math.max(0, ...nodes.map(({ id }) => nodes.filter((other) => canReach(id, other.id)).length));
}

export function summarize(view: ClusterView, elapsedMs = 0): Summary {
  const voters = view.nodes.filter((node) => node.voter);
  const runningVoters = voters.filter((node) => !isStopped(serverState(view, node, elapsedMs)));
  const upCount = runningVoters.length;
  const majority = Math.floor(voters.length / 2) + 1;
  const highestCommitIndex = Math.max(0, ...view.nodes.map((node) => node.commitIndex));
  const counters = [`term ${formatCount(view.term)}`, `${formatCount(highestCommitIndex)} entries committed`];
  const badSummary = (headline: string, details: string): Summary => ({ tone: 'bad', headline, details });
  if (voters.length === 0) {
    return badSummary(
      'No server is up',
      'The cluster’s membership is not known yet. Is this node’s server running?',
    );
  }
  const leader = effectiveLeader(view);
  if (leader === null) {
    // A server without a leader knows nothing about its peers; only their agents do.
    if (voters.some((node) => node.agent === null)) {
      return badSummary('No leader', 'An election is in progress, or too few servers are up');
    }
    if (upCount >= majority && largestReachableGroup(runningVoters, view.faults) < majority) {
      const servers = pluralize(voters.length, 'server');
      return badSummary(
        'No quorum',
        `No ${majority} of ${servers} can reach each other; a quorum needs ${majority}`,
      );
    }
    if (upCount >= majority) return badSummary('No leader', 'An election is in progress');
    const verb = upCount === 1 ? 'is up' : 'are up';
    const details = `${upCount} of ${pluralize(voters.length, 'server')} ${verb}; a quorum needs ${majority}`;
    return badSummary('No quorum', details);
  }
  const problems = view.nodes.flatMap((node) => {
    const state = serverState(view, node, elapsedMs);
    if (isStopped(state)) return [`${node.id} is ${state}`];
    // For an injected fault, show its effect instead of repair advice.
    const injected = view.faults.find((fault) => fault.node === node.id && fault.kind === 'full-disk');
    const problem = injected === undefined ? healthProblem(view, node, elapsedMs) : describeEffect(injected);
    return problem === null ? [] : [`${node.id}: ${truncate(problem, 60)}`];
  });
  const health =
    problems.length > 0
      ? [...problems.slice(0, 3), ...(problems.length > 3 ? [`${problems.length - 3} more`] : [])].join(', ')
      : describeAllUp(view);
  if (view.writeStallMs !== undefined) {
    const stall = `${leader} is leader, but has committed nothing for ${formatCoarseDuration(view.writeStallMs)}`;
    return badSummary('Writes have stalled', [stall, health, ...counters].join(' · '));
  }
  const { length: followingCount } = runningVoters.filter(
    (node) =>
      healthProblem(view, node, elapsedMs) !== UNREACHABLE &&
      node.health !== 'no leader' &&
      !node.isDiskReadOnly &&
      !node.isDiskStalled,
  );
  const isAtRisk = followingCount === majority && majority < voters.length;
  return {
    tone: problems.length > 0 ? 'warning' : 'good',
    headline: `${leader} is leader`,
    details: [health, ...(isAtRisk ? ['one more failure stops the cluster'] : []), ...counters].join(' · '),
  };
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
