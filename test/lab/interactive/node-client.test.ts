import test from 'ava';
import type { FaultView } from '../../../agent/api.ts';
import { isCut } from '../../../lab/interactive/node-client.ts';
import { faultView } from '../../support/cluster-view.ts';

const NODES = ['n1', 'n2', 'n3'];

function cutPaths(fault: Partial<FaultView>): string {
  const faults = [faultView({ kind: 'partition', node: 'n1', peer: null, direction: 'both', ...fault })];
  return NODES.flatMap((from) =>
    NODES.filter((to) => isCut(faults, from, to)).map((to) => `${from}>${to}`),
  ).join(' ');
}

test('isCut: a node’s client loses the paths that a partition takes from its server', (t) => {
  t.is(cutPaths({}), 'n1>n2 n1>n3 n2>n1 n3>n1');
  t.is(cutPaths({ direction: 'in' }), 'n2>n1 n3>n1');
  t.is(cutPaths({ direction: 'out', peer: 'n3' }), 'n1>n3');
  t.is(
    cutPaths({ peer: 'n3', split: { id: 'split-a', sides: [['n1', 'n2'], ['n3']] } }),
    'n1>n3 n2>n3 n3>n1 n3>n2',
  );
  t.is(cutPaths({ kind: 'delay' }), '');
});
