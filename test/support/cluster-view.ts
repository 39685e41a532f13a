// Views of a cluster as an agent reports them, for tests of the code that uses them.

import type { ClusterView, FaultView, NodeView } from '../../agent/api.ts';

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
