// The exact tc commands that inject network faults.

import test from 'ava';
import { CLIENTS } from '#core/base/faults.ts';
import { SHAPED_DATAGRAMS_MAX } from '#core/base/limits.ts';
import type { NetworkFault } from '../../../agent/faults/guard-protocol.ts';
import * as netem from '../../../agent/faults/plan/netem.ts';
import { devicesTo, networkFault, OWNER, PEERS } from './plan-kit.ts';

const leaves = (faults: readonly NetworkFault[]) => netem.planLeaves(faults, 'eth0').leaves;
const commands = (fault: NetworkFault): string[] =>
  netem.addLeaf('eth0', leaves([fault])[0]!, { band: 4, tag: 0x100 }).map((args) => args.join(' '));

test('addLeaf: adds a netem, then for each address of the peer a filter that drops IP fragments and one for the rest', (t) => {
  const fault = networkFault({ kind: 'delay', delayMs: 40, jitterMs: 10 });
  t.deepEqual(commands({ ...fault, target: { ...fault.target, sources: { n2: ['[fd00::2]:7700'] } } }), [
    'qdisc add dev eth0 parent b7a:4 handle 1003: netem limit 10000 delay 40ms 10ms',
    'filter add dev eth0 parent b7a: protocol ip pref 4099 u32 match ip dst 10.0.0.2/32 match ip protocol 17 0xff match ip sport 7700 0xffff match ip dport 7700 0xffff match u16 0x2000 0x3fff at 6 flowid b7a:4 action police rate 8kbit burst 1514 conform-exceed drop/drop',
    'filter add dev eth0 parent b7a: protocol ip pref 4099 u32 match ip dst 10.0.0.2/32 match ip protocol 17 0xff match ip sport 7700 0xffff match ip dport 7700 0xffff flowid b7a:4',
    'filter add dev eth0 parent b7a: protocol ipv6 pref 36867 u32 match ip6 dst fd00::2/128 match ip6 protocol 44 0xff match u32 0x11000001 0xff00fff9 at 40 match u16 7700 0xffff at 48 match u16 7700 0xffff at 50 flowid b7a:4 action police rate 8kbit burst 1514 conform-exceed drop/drop',
    'filter add dev eth0 parent b7a: protocol ipv6 pref 36867 u32 match ip6 dst fd00::2/128 match ip6 protocol 17 0xff match ip6 sport 7700 0xffff match ip6 dport 7700 0xffff flowid b7a:4',
  ]);
});

test('addLeaf: a rate limit drops datagrams that would wait over half a second, like the server’s own limit', (t) => {
  const [, , filter] = commands(networkFault({ kind: 'rate', kilobitsPerSecond: 800 }));
  t.regex(filter ?? '', / flowid b7a:4 action police rate 800kbit burst 51514 conform-exceed drop\/ok$/);
  t.is(netem.QUEUED_DATAGRAMS_MAX, SHAPED_DATAGRAMS_MAX);
});

const netems: readonly (readonly [string, readonly NetworkFault[], string])[] = [
  ['reorder', [networkFault({ kind: 'reorder', percent: 25 })], 'limit 10000 delay 10ms reorder 25%'],
  ['duplicate', [networkFault({ kind: 'duplicate', percent: 3 })], 'limit 10000 duplicate 3%'],
  ['rate', [networkFault({ kind: 'rate', kilobitsPerSecond: 500 })], 'limit 10000 rate 500kbit'],
  [
    'partition beside a loss',
    [networkFault({ kind: 'loss', percent: 5 }), networkFault({ kind: 'partition' })],
    'limit 10000 loss 100% duplicate 0%',
  ],
];

for (const [kind, faults, expected] of netems) {
  test(`leaves: translates ${kind} into netem's arguments`, (t) => {
    t.is(leaves(faults)[0]?.netem.join(' '), expected);
  });
}

test('leaves: a peer that joined during a fault gets its own band', (t) => {
  const peers = { ...PEERS, n4: '10.0.0.4:7700' };
  const target = { type: 'network', port: 7_700, owner: OWNER, peers, devices: devicesTo(peers) } as const;
  const faults = [
    networkFault({ kind: 'delay', delayMs: 40 }),
    networkFault({ kind: 'loss', percent: 5, peer: 'n4', target }),
  ];
  t.deepEqual(
    leaves(faults).map(({ peers, netem }) => `${peers} ${netem.join(' ')}`),
    ['n2 limit 10000 delay 40ms', 'n4 limit 10000 loss 5%'],
  );
});

test('planLeaves: all peers share one duplicating netem, and a fault that needs a second one is refused', (t) => {
  const duplicate = networkFault({ kind: 'duplicate', percent: 3, peer: null });
  const delay = networkFault({ kind: 'delay', delayMs: 5, peer: null });
  t.like(leaves([duplicate, delay]), [{ peers: ['n2', 'n3'], faultIds: [duplicate.id, delay.id] }]);
  for (const other of [
    { ...delay, peer: 'n3' },
    networkFault({ kind: 'rate', kilobitsPerSecond: 8, peer: null }),
  ]) {
    const plan = netem.planLeaves([duplicate, other], 'eth0');
    t.deepEqual(plan.leaves, leaves([duplicate]));
    t.regex(plan.refused[0]?.problem ?? '', /clear n1-duplicate first, or .* one peer/);
  }
});

test('planLeaves: duplicates for clients allow no different netem towards a peer, in either order', (t) => {
  const duplicate = networkFault({ kind: 'duplicate', percent: 3, peer: CLIENTS });
  const delay = networkFault({ kind: 'delay', delayMs: 5 });
  t.like(netem.planLeaves([duplicate, delay], 'eth0').refused, [{ faultIds: [delay.id] }]);
  t.like(netem.planLeaves([delay, duplicate], 'eth0').refused, [{ faultIds: [duplicate.id] }]);
});

test('chooseBand: the clients’ band always follows those of the peers, whose filters must come first', (t) => {
  const [clients, peer] = [{ peers: [CLIENTS] }, { peers: ['n2'] }];
  t.is(netem.chooseBand(clients, { free: [4, 6, 15], ofPeers: [5], ofClients: undefined }), 15);
  t.is(netem.chooseBand(clients, { free: [4], ofPeers: [5], ofClients: undefined }), undefined);
  t.is(netem.chooseBand(peer, { free: [4, 16], ofPeers: [], ofClients: 15 }), 4);
  t.is(netem.chooseBand(peer, { free: [16], ofPeers: [], ofClients: 15 }), undefined);
});
