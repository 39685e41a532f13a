// When `/readyz` fails.

import test from 'ava';
import type { NodeView } from '../../../agent/api.ts';
import { whyNotReady } from '../../../agent/cluster/readiness.ts';

const STALLED = { health: 'disk stalled for 20000 ms', isDiskStalled: true } as const;

/** The verdict on the first node. */
function verdict(...changes: readonly Partial<NodeView>[]): string | null {
  const indexes = { term: 1, lastIndex: 9, commitIndex: 9, appliedIndex: 9, snapshotIndex: 0 };
  const healthy = { ...indexes, address: '', agent: 'url', voter: true, health: 'ok', heardMsAgo: 0 };
  const nodes = changes.map(
    (change, at): NodeView => ({ ...healthy, id: `n${at}`, role: 'follower', ...change }),
  );
  return whyNotReady({ node: nodes[0] as NodeView, leader: 'n1' }, nodes);
}

test('a stalled disk makes only its own node unready', (t) => {
  t.is(verdict(STALLED, {}, {}), 'the disk has stalled');
  t.is(verdict(STALLED, {}, {}, {}, STALLED), 'the disk has stalled');
  t.is(verdict({}, STALLED, {}), null);
});

test('a node with a stalled disk stays ready unless the other voters are a healthy majority', (t) => {
  t.is(verdict(STALLED), null);
  t.is(verdict(STALLED, {}), null);
  t.is(verdict(STALLED, STALLED, {}), null);
  t.is(verdict(STALLED, {}, { role: 'unknown', health: 'not responding' }), null);
  t.is(verdict(STALLED, {}, { ailment: 'disk-low' }), null);
  t.is(verdict(STALLED, {}, { voter: false }), null, 'a learner does not count');
  t.is(verdict(STALLED, {}, { agent: null }), null, 'a disk that no agent reports does not count');
});
