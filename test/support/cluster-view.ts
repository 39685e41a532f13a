// Views of a cluster as an agent reports them, for tests of the code that uses them.

import type { ClusterView, FaultView, NodeView } from '../../agent/api.ts';
import type { Problem } from '../../problems/find.ts';
import { type Code, fill, type Place, PROBLEMS } from '../../problems/table.ts';

/** A healthy server. The first one is the leader. */
export function nodeView(id: string, changes: Partial<NodeView> = {}): NodeView {
  return {
    id,
    address: `${id}:7700`,
    agent: `http://${id}:7710`,
    role: id === 'n1' ? 'leader' : 'follower',
    voter: true,
    term: 3,
    lastIndex: 100,
    commitIndex: 100,
    appliedIndex: 100,
    snapshotIndex: 0,
    health: 'ok',
    heardMsAgo: 100,
    ...changes,
  };
}

/** Three healthy servers, led by n1. */
export function clusterView(changes: Partial<ClusterView> = {}): ClusterView {
  return {
    node: 'n1',
    cluster: 'bramble',
    leader: 'n1',
    term: 3,
    nodes: ['n1', 'n2', 'n3'].map((id) => nodeView(id)),
    links: [],
    locks: [],
    faults: [],
    scenario: null,
    ...changes,
  };
}

/** The parts in which tc injects a delay of 40 ms between n3 and the others, in both directions. */
export function delayParts(): [FaultView, FaultView, FaultView] {
  const requested = { node: 'n3', peer: null, direction: 'both', senders: ['n3', 'n1', 'n2'] } as const;
  const part = faultView({ kind: 'delay', delayMs: 40, direction: 'out', hand: 'tc', packets: 5, requested });
  return [
    { ...part, id: 'n1-b', node: 'n1', peer: 'n3', partOf: 'n3-a' },
    { ...part, id: 'n2-c', node: 'n2', peer: 'n3', partOf: 'n3-a' },
    { ...part, id: 'n3-a', node: 'n3', peer: null, parts: ['n1-b', 'n2-c'] },
  ];
}

export function faultView(changes: Partial<FaultView> = {}): FaultView {
  return {
    id: 'n1-a',
    kind: 'partition',
    node: 'n1',
    peer: 'n2',
    direction: 'both',
    hand: 'transport',
    expiresInMs: 20_000,
    packets: 0,
    ...changes,
  };
}

/** A row of the table of problems, as an agent lists it for this place. */
export function problemView(code: Code, place: Place = {}): Problem {
  const { level, title, where, sentence, remedy } = PROBLEMS[code];
  const filled = (text: string): string =>
    fill(text, (field) => ({ ...place, cluster: 'bramble' })[field] ?? '');
  return {
    code,
    level,
    place,
    title: filled(title),
    where: filled(where),
    text: filled(sentence),
    remedy: filled(remedy),
  };
}
