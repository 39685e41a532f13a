/** The series of the metric `bramble_problem`. No IO. */

import type { Facts } from '../../problems/facts.ts';
import { findProblems, type Problem } from '../../problems/find.ts';
import { serverOf } from '../../problems/rules/finding.ts';
import { LEVEL_VALUES, PROBLEMS } from '../../problems/table.ts';

export interface ProblemValue {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/** A problem that no list shows is exported only for its alert. */
function isExported({ code, cause, alert }: Problem): boolean {
  const { decidedBy, shows } = PROBLEMS[code];
  return (
    decidedBy === 'agent' && (alert !== undefined || (cause === undefined && shows.includes('dashboard')))
  );
}

function seriesOf(
  { code, level, title, where, place, alert, cause }: Problem,
  ownNode: string,
): ProblemValue {
  const { node: member, peer, kind, name, address, table, location, title: service, state } = place;
  // Another agent may know that the node at the other end explains a link. A service's holder is the cluster's state.
  const isOwn =
    member === ownNode &&
    !code.startsWith('link-') &&
    !['service-starting', 'folder-disk-failing'].includes(code);
  const labels = { code, problem: title, where, symptom: PROBLEMS[code].history, own: isOwn ? '1' : '0' };
  const optional = Object.entries({
    alert,
    cause,
    member,
    peer,
    kind,
    name,
    address,
    table,
    location,
    title: service,
    state,
  });
  return {
    labels: { ...labels, ...Object.fromEntries(optional.filter(([, value]) => value !== undefined)) },
    value: cause === undefined ? LEVEL_VALUES[level] : 0,
  };
}

export function problemValues(facts: Facts, ownNode: string): ProblemValue[] {
  const values = findProblems({ ...facts, isForPrometheus: true })
    .filter(isExported)
    .map((problem) => seriesOf(problem, ownNode));
  const none = { code: 'none', problem: 'No problem', where: facts.cluster, symptom: 'ok', own: '0' };
  if (values.every(({ value }) => value === 0)) values.push({ labels: none, value: 0 });
  const hasLeader = facts.nodes.some((node) => node.id === ownNode && serverOf(node)?.leader);
  // Prometheus refuses a second series with the same labels, as of two faults of one kind.
  return [...new Map(values.map((each) => [JSON.stringify(each.labels), each])).values()].map(
    ({ labels, value }) => ({
      labels: { ...labels, has_leader: hasLeader ? '1' : '0' },
      value,
    }),
  );
}
