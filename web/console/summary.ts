// Summarizes the cluster's health as a headline and a detail line.

import type { ClusterView, FaultView, NodeView } from '../../agent/api.ts';
import { folded } from '../../agent/faults/plan/sides.ts';
import { actsOn, effectOf } from './fault-kinds.ts';
import { count, counted, longSpan, shortened } from './format.ts';

export interface Summary {
  readonly tone: 'good' | 'warning' | 'bad';
  readonly headline: string;
  readonly details: string;
}

/** A server that has not responded for this long is shown as lost. */
export const LOST_AFTER_MS = 3_500;

export function isLost(node: NodeView, passedMs = 0): boolean {
  return node.heardMsAgo === null || node.heardMsAgo + passedMs > LOST_AFTER_MS;
}

/** Describes a server's health problem, or returns null. `elapsedMs`: time since the view arrived. */
export function troubleOf(node: NodeView, passedMs = 0): string | null {
  if (node.heardMsAgo === null) return node.health === 'ok' ? 'never seen' : node.health;
  if (isLost(node, passedMs)) return `last seen ${longSpan(node.heardMsAgo + passedMs)} ago`;
  // "n1 leads, n2: no leader" would read as a contradiction.
  if (node.health === 'no leader') return 'cannot reach a leader';
  return node.health === 'ok' ? null : node.health;
}

/** Describes a cluster whose servers all respond and report no problem. It avoids "healthy" while a fault is active. */
function howAll({ nodes, faults }: ClusterView): string {
  const verb = nodes.length === 1 ? 'is' : 'are';
  return faults.length === 0
    ? `${verb} healthy`
    : `${verb} up · ${counted(folded(faults).length, 'active fault')}`;
}

/** The pause or kill fault on a server, if any. Such a server is unresponsive immediately. */
const stopOf = ({ faults }: ClusterView, id: string): FaultView | undefined =>
  faults.find(({ node, kind }) => node === id && (kind === 'pause' || kind === 'kill'));

/**
 * The leader that the other servers follow, or null if the view shows that it no longer leads. Followers detect a
 * failed leader only after a timeout. A new leader's own report may arrive after its followers' reports.
 */
export function leaderOf(view: ClusterView): string | null {
  const leader = view.nodes.find(({ id }) => id === view.leader);
  if (leader === undefined) return view.leader;
  const saysNo = leader.role === 'follower' || leader.role === 'candidate';
  return saysNo || stopOf(view, leader.id) !== undefined ? null : leader.id;
}

/** The largest number of servers that any one server can reach, including itself. */
function mostTogether(nodes: readonly NodeView[], faults: readonly FaultView[]): number {
  const cuts = faults.filter(({ kind }) => kind === 'partition');
  const talk = (one: string, other: string): boolean =>
    one === other || !cuts.some((cut) => actsOn(cut, one, other) || actsOn(cut, other, one));
  return Math.max(0, ...nodes.map(({ id }) => nodes.filter((other) => talk(id, other.id)).length));
}

export function summarize(view: ClusterView, passedMs = 0): Summary {
  const voters = view.nodes.filter((node) => node.voter);
  const alive = voters.filter((node) => !isLost(node, passedMs) && stopOf(view, node.id) === undefined);
  const answering = alive.length;
  const majority = Math.floor(voters.length / 2) + 1;
  const committed = Math.max(0, ...view.nodes.map((node) => node.commitIndex));
  const figures = [`term ${count(view.term)}`, `${count(committed)} entries committed`];
  const bad = (headline: string, details: string): Summary => ({ tone: 'bad', headline, details });
  if (voters.length === 0) {
    return bad(
      'No server is up',
      'The cluster’s membership is not known yet. Is this node’s server running?',
    );
  }
  const leader = leaderOf(view);
  if (leader === null) {
    // A server without a leader knows nothing about its peers; only their agents do.
    if (voters.some((node) => node.agent === null)) {
      return bad('No leader', 'An election is in progress, or too few servers are up');
    }
    if (answering >= majority && mostTogether(alive, view.faults) < majority) {
      const servers = counted(voters.length, 'server');
      return bad(
        'No quorum',
        `No ${majority} of ${servers} can reach each other; a quorum needs ${majority}`,
      );
    }
    if (answering >= majority) return bad('No leader', 'An election is in progress');
    const answer = answering === 1 ? 'is up' : 'are up';
    const details = `${answering} of ${counted(voters.length, 'server')} ${answer}; a quorum needs ${majority}`;
    return bad('No quorum', details);
  }
  const troubles = view.nodes.flatMap((node) => {
    // For an injected fault, show its effect instead of repair advice.
    const known =
      stopOf(view, node.id) ??
      view.faults.find((fault) => fault.node === node.id && fault.kind === 'full-disk');
    const trouble = known === undefined ? troubleOf(node, passedMs) : effectOf(known);
    return trouble === null ? [] : [`${node.id}: ${shortened(trouble, 60)}`];
  });
  const health =
    troubles.length > 0
      ? [...troubles.slice(0, 3), ...(troubles.length > 3 ? [`${troubles.length - 3} more`] : [])].join(', ')
      : `${view.nodes.length === 1 ? 'the only server' : `all ${view.nodes.length} servers`} ${howAll(view)}`;
  return {
    tone: troubles.length > 0 ? 'warning' : 'good',
    headline: `${leader} leads`,
    details: [health, ...figures].join(' · '),
  };
}

/**
 * Whether the view contains lock data. Only the leader's agent reports locks. If that agent is unresponsive, the
 * leader's role is unknown.
 */
export function knowsLocks({ leader, nodes }: ClusterView): boolean {
  return nodes.some(({ id, agent, role }) => id === leader && agent !== null && role !== 'unknown');
}

/** The message for an empty lock list. */
export function withoutLocks(view: ClusterView): string {
  if (leaderOf(view) === null) return 'There is no leader, so the lock holders are unknown.';
  return knowsLocks(view)
    ? 'No lock is held.'
    : `Only the agent of ${view.leader} reports lock holders, and it is unreachable.`;
}
