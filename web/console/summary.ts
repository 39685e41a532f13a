// The cluster's state in a headline and a line below it, for a person who sees this page for the first time.

import type { ClusterView, FaultView, NodeView } from '../../agent/api.ts';
import { folded } from '../../agent/faults/plan/sides.ts';
import { actsOn, effectOf } from './fault-kinds.ts';
import { count, counted, longSpan, shortened } from './format.ts';

export interface Summary {
  readonly tone: 'good' | 'warning' | 'bad';
  readonly headline: string;
  readonly details: string;
}

/** A server that has not answered for this long is shown as lost. */
export const LOST_AFTER_MS = 3_500;

export function isLost(node: NodeView, passedMs = 0): boolean {
  return node.heardMsAgo === null || node.heardMsAgo + passedMs > LOST_AFTER_MS;
}

/** What is wrong with a server, or null. `passedMs`: time since the view came. */
export function troubleOf(node: NodeView, passedMs = 0): string | null {
  if (node.heardMsAgo === null) return node.health === 'ok' ? 'never heard' : node.health;
  if (isLost(node, passedMs)) return `last heard ${longSpan(node.heardMsAgo + passedMs)} ago`;
  // "n1 leads, n2: no leader" would read as if one of the two were wrong.
  if (node.health === 'no leader') return 'hears no leader';
  return node.health === 'ok' ? null : node.health;
}

/** Describes servers that all answer and report no problem. While a fault is in force, it does not call them well. */
function howAll({ nodes, faults }: ClusterView): string {
  const [is, answer] = nodes.length === 1 ? ['is', 'answers'] : ['are', 'answer'];
  return faults.length === 0
    ? `${is} well`
    : `${answer} · ${counted(folded(faults).length, 'fault')} in force`;
}

/** The fault that has stopped a server, if there is one. Such a server answers nothing from the first moment on. */
const stopOf = ({ faults }: ClusterView, id: string): FaultView | undefined =>
  faults.find(({ node, kind }) => node === id && (kind === 'pause' || kind === 'kill'));

/**
 * The leader that the other servers follow; null if the picture shows that it does not lead. Followers notice only
 * by its silence that a leader is gone. A new leader's own report may come later than those of its followers.
 */
export function leaderOf(view: ClusterView): string | null {
  const leader = view.nodes.find(({ id }) => id === view.leader);
  if (leader === undefined) return view.leader;
  const saysNo = leader.role === 'follower' || leader.role === 'candidate';
  return saysNo || stopOf(view, leader.id) !== undefined ? null : leader.id;
}

/** How many servers the one with the fewest cuts can talk with, itself included. */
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
      'No server answers',
      'Who is in the cluster is not known yet. Does the server of this node run?',
    );
  }
  const leader = leaderOf(view);
  if (leader === null) {
    // A server without a leader knows nothing about the other servers; only their agents do.
    if (voters.some((node) => node.agent === null)) {
      return bad('No leader', 'The servers are choosing one, or too few of them answer');
    }
    if (answering >= majority && mostTogether(alive, view.faults) < majority) {
      const servers = counted(voters.length, 'server');
      return bad(
        'No majority',
        `No ${majority} of ${servers} hear each other; it takes ${majority} to go on`,
      );
    }
    if (answering >= majority) return bad('No leader', 'The servers are choosing one');
    const answer = answering === 1 ? 'answers' : 'answer';
    const details = `${answering} of ${counted(voters.length, 'server')} ${answer}; it takes ${majority} to go on`;
    return bad('No majority', details);
  }
  const troubles = view.nodes.flatMap((node) => {
    // A person who caused the problem on purpose needs no advice on how to mend it.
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
 * Whether the view contains the locks. Only the leader knows them, and only its agent reports them. If that agent
 * is silent, the leader's role is unknown.
 */
export function knowsLocks({ leader, nodes }: ClusterView): boolean {
  return nodes.some(({ id, agent, role }) => id === leader && agent !== null && role !== 'unknown');
}

/** What the page says when it shows no lock. */
export function withoutLocks(view: ClusterView): string {
  if (leaderOf(view) === null) return 'There is no leader, so it is not known who holds a lock.';
  return knowsLocks(view)
    ? 'No lock is held.'
    : `Only the agent of ${view.leader} can tell who holds a lock, and nothing is heard of it.`;
}
