// How `status` and `doctor` report datagram sizes on the paths between servers.

import test from 'ava';
import type { ClusterStatus } from '#core/index.ts';
import { describeDatagramSize, pathSizes } from '#host/io/path-sizes.ts';

test('pathSizes: omits paths from and to an unreachable server', (t) => {
  const metrics = ['n1', 'n3'].map((peer) => ({ name: `peer_datagram_bytes.${peer}`, value: 1_452 }));
  const status = {
    leader: 'n2',
    members: [
      { id: 'n1', reachable: false },
      { id: 'n2', reachable: true },
      { id: 'n3', reachable: true },
    ],
    servers: ['n1', 'n2'].map((node) => ({ address: `${node}:1`, status: { node, metrics }, problem: null })),
  } as unknown as ClusterStatus;
  t.deepEqual(pathSizes(status).map(describeDatagramSize), ['datagrams of 1452 bytes arrive: n2 → n3']);
  t.deepEqual(pathSizes({ ...status, leader: null }), pathSizes(status));
});
