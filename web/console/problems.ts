// Words the agent's list of problems for the headline, the lists and each node's label. It decides none of them.

import type { ClusterView, NodeView } from '../../agent/api.ts';
import { requestedFaults } from '../../agent/faults/as-requested.ts';
import { type Problem, shownIn } from '../../problems/find.ts';
import { PROBLEMS } from '../../problems/table.ts';
import { formatCoarseDuration, formatCount, pluralize } from './format.ts';
import { effectiveLeader, isStopped, serverState } from './panels/server-state.ts';

export const TONES = { ok: 'good', warning: 'warning', failure: 'bad' } as const;
const IN_SUMMARY_MAX = 3;

/** A command keeps its spelling, because the reader types it. */
export const sentence = (text: string): string =>
  /^(?:sudo|bramble) /.test(text) ? text : text.charAt(0).toUpperCase() + text.slice(1);

/** The rows of the console's list, the worst first. */
export const problemRows = ({ problems = [] }: Pick<ClusterView, 'problems'>): Problem[] =>
  shownIn('console', problems);

/** Whether it is a failure of the whole cluster, such as a missing leader. */
const isOutage = ({ code, level }: Problem): boolean =>
  level === 'failure' && PROBLEMS[code].where === '{cluster}';

/** The verdict of the headline, which may know of a killed leader before the other servers do. */
export const isLeaderless = (view: ClusterView | null): boolean =>
  view !== null &&
  (effectiveLeader(view) === null || problemRows(view).some(({ code }) => code === 'no-leader'));

export interface Summary {
  /** The level of the worst problem. */
  readonly tone: (typeof TONES)[keyof typeof TONES];
  readonly headline: string;
  /** Whether the headline names the leader. Otherwise it is itself bad news. */
  readonly hasLeader?: boolean;
  readonly details: string;
  readonly counters?: string;
  /** Where else to look while the page's own agent is unreachable. */
  readonly otherConsoles?: readonly { readonly node: string; readonly url: string }[];
}

function describeServers(view: ClusterView, elapsedMs: number): string {
  const { length } = view.nodes;
  const upCount = view.nodes.filter((node) => !isStopped(serverState(view, node, elapsedMs))).length;
  if (upCount < length) return `${upCount} of ${pluralize(length, 'server')} up`;
  return length === 1 ? 'the only server is up' : `all ${length} servers are up`;
}

export function summarize(view: ClusterView, elapsedMs = 0): Summary {
  const problems = problemRows(view);
  const outage = problems.find(isOutage);
  const leader = effectiveLeader(view);
  const texts = problems.filter((problem) => problem !== outage).map(({ text }) => text);
  const faultCount = requestedFaults(view).length;
  const details = [
    ...(texts.length === 0 ? [describeServers(view, elapsedMs)] : texts.slice(0, IN_SUMMARY_MAX)),
    ...(texts.length > IN_SUMMARY_MAX ? [`${texts.length - IN_SUMMARY_MAX} more`] : []),
    // No list has this row, because it only follows from the others.
    ...(view.problems ?? []).flatMap(({ code, text }) => (code === 'no-tolerance' ? text : [])),
    ...(faultCount === 0 ? [] : [pluralize(faultCount, 'active fault')]),
  ];
  const committed = Math.max(0, ...view.nodes.map((node) => node.commitIndex));
  return {
    tone: TONES[problems[0]?.level ?? 'ok'],
    headline: outage?.title ?? (leader === null ? PROBLEMS['no-leader'].title : `${leader} is leader`),
    hasLeader: outage === undefined && leader !== null,
    details: details.join(' · '),
    counters: `term ${formatCount(view.term)} · ${formatCount(committed)} entries committed`,
  };
}

/** The node's worst problem, without those of its links and services. */
export const problemOfNode = (view: ClusterView, id: string): Problem | undefined =>
  problemRows(view).find(({ where, place }) => place.node === id && where === id);

/** The state of a node in the Nodes table. No node is healthy while the cluster fails. Null if it is unknown. */
export function healthOf(view: ClusterView, node: NodeView): { tone: string; text: string } | null {
  const state = serverState(view, node);
  const problem = problemOfNode(view, node.id) ?? problemRows(view).find(isOutage);
  if (problem !== undefined) return { tone: TONES[problem.level], text: problem.title };
  return isStopped(state) || state === 'unknown' ? null : { tone: TONES.ok, text: 'healthy' };
}

/** The age of a stopped server's last response. */
export const describeLastSeen = ({ heardMsAgo }: NodeView, elapsedMs = 0): string =>
  heardMsAgo === null ? 'never seen' : `seen ${formatCoarseDuration(heardMsAgo + elapsedMs)} ago`;
