// The kinds of faults that a server injects into itself.

import test from 'ava';
import { FAULT_KINDS } from '#core/base/fault-kinds.ts';
import { isDiskFault, isNetworkFault, SERVER_FAULT_KINDS } from '#core/base/faults.ts';

test('SERVER_FAULT_KINDS: each kind keeps its index, because released programs send that index in datagrams', (t) => {
  const network = ['delay', 'loss', 'duplicate', 'reorder', 'corrupt', 'rate', 'partition'];
  const disk = ['slow-disk', 'full-disk'];
  t.deepEqual<readonly string[], string[]>(SERVER_FAULT_KINDS.slice(0, 9), [...network, ...disk]);
  t.true(network.every((kind) => isNetworkFault(kind) && !isDiskFault(kind)));
  t.true(disk.every((kind) => isDiskFault(kind) && !isNetworkFault(kind)));
  t.false(['pause', 'toString'].some((kind) => isDiskFault(kind) || isNetworkFault(kind)));
});

test('FAULT_KINDS: the shaper supports every network fault, and tc supports every substitute', (t) => {
  const rows = new Map(Object.entries(FAULT_KINDS));
  for (const [kind, { place, shaper, tc, nft, substitute }] of rows) {
    t.is(shaper !== undefined, place === 'network', kind);
    if (tc !== undefined) t.is(place, 'network', kind);
    if (nft !== undefined) t.truthy(tc, `${kind} needs tc where the kernel has no nft`);
    if (substitute !== undefined) t.truthy(rows.get(substitute.kind)?.tc, kind);
  }
});
