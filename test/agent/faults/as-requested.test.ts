// The parts of a fault are shown as the one fault that was requested, and a part that fails stays visible.

import test from 'ava';
import type { FaultView, NodeView } from '../../../agent/api.ts';
import { eventsBetween } from '../../../agent/cluster/events.ts';
import { requestedFaults } from '../../../agent/faults/as-requested.ts';
import { describeFault, describeIdle } from '../../../agent/faults/describe.ts';
import { partAt, partsQuery, readPartsQuery } from '../../../agent/faults/plan/parts.ts';
import { cutsOf } from '../../../agent/sides.ts';
import { clusterView, delayParts, faultView, nodeView } from '../../support/cluster-view.ts';

const [n1, n2, n3] = delayParts();
const WHOLE = 'n3-a: n3 ↔ the others delayed by 40 ms';

function shown(faults: readonly FaultView[], ofN1: Partial<NodeView> = {}): string[] {
  const agent = 'http://agent';
  const nodes = [nodeView('n1', { agent, ...ofN1 }), nodeView('n2', { agent }), nodeView('n3', { agent })];
  return requestedFaults({ faults, nodes }).map(
    (fault) => `${fault.id}: ${describeFault(fault)}${describeIdle(fault)}`,
  );
}

test('requestedFaults: joins the parts of a tc fault, and leaves other faults as they are', (t) => {
  const other = faultView();
  t.deepEqual(shown([n1, other, n2, n3]), [WHOLE, 'n1-a: n1 cut off from n2']);
  t.like(requestedFaults({ faults: [n1, n2, n3] }), [{ packets: 15, expiresInMs: 20_000 }]);
  t.like(requestedFaults({ faults: [{ ...n1, expiresInMs: -3_000 }, n2, n3] }), [{ expiresInMs: -3_000 }]);
});

test('requestedFaults: names a part that is missing, has no effect, or whose agent does not respond', (t) => {
  t.deepEqual(shown([n2, n3]), [`${WHOLE} · incomplete: the part on n1 is missing`]);
  t.deepEqual(shown([n1, n2]), [`${WHOLE} · incomplete: the part on n3 is missing`]);
  t.deepEqual(shown([n1, { ...n2, idle: 'no route' }, n3]), [`${WHOLE} · incomplete: on n2, no route`]);
  t.deepEqual(shown([n1, n2, n3], { health: 'agent not responding' }), [
    `${WHOLE} · incomplete: the agent of n1 is not responding`,
  ]);
  t.deepEqual(shown([n2, n3], { agent: null }), [WHOLE], 'nothing is known about a node without an agent');
});

test('requestedFaults: a two-sided partition is one fault, which is incomplete without one of its cuts', (t) => {
  const cuts = cutsOf({ id: 'split-a', sides: [['n1', 'n2'], ['n3']] }, 20).map((cut) =>
    faultView({ ...cut, id: `${cut.node}-a` }),
  );
  t.deepEqual(shown(cuts), ['split-a: n1, n2 cut off from n3']);
  t.deepEqual(shown(cuts.slice(1)), [
    'split-a: n1, n2 cut off from n3 · incomplete: the part on n1 is missing',
  ]);
});

test('readPartsQuery: each part learns what was requested, and refuses a description that is invalid', (t) => {
  const ids = ['n1-aaaaa', 'n2-bbbbb'];
  const link = { node: 'n3', peer: null, direction: 'in' } as const;
  const parts = readPartsQuery(new URLSearchParams(partsQuery({ ids, link })));
  t.deepEqual(partAt('n2', parts!)?.requested, { ...link, senders: ['n1', 'n2'] });
  t.throws(() => readPartsQuery(new URLSearchParams(`parts=${ids}&requested=<b>,in,`)), {
    message: /needs requested/,
  });
});

test('eventsBetween: a fault starts with its first part and ends with its last, in one event each', (t) => {
  const steps = [[], [n2], [n1, n2, n3], [n1], []].map((faults) => ({
    view: clusterView({ faults }),
    reports: [],
  }));
  t.deepEqual(
    steps
      .slice(1)
      .map((after, at) => eventsBetween(steps[at]!, after).map(({ node, text }) => `${node}: ${text}`)),
    [['n3: n3 ↔ the others delayed by 40 ms'], [], [], ['n3: ended: n3 ↔ the others delayed by 40 ms']],
  );
});
